// Every page in both themes, 390 and 1280 px wide: no finding of axe, and no sideways scrolling.
// With SHOTS=FOLDER, a screenshot of each is saved there.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { enter, faults, hafen, heading, isUsable, loseHost, open, row, shoot, url } from './pages.mjs';

const page = await open();

/** A test that brings the page into a state, and checks that state in all four looks. */
function state(name, reach) {
  test(name, async () => {
    await page.setViewportSize({ width: 1280, height: 800 });
    await reach();
    for (const [width, height] of [
      [1280, 800],
      [390, 844],
    ]) {
      await page.setViewportSize({ width, height });
      for (const colorScheme of ['light', 'dark']) {
        await page.emulateMedia({ colorScheme });
        await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
        await shoot(page, `${name}-${colorScheme}-${width}`);
        await isUsable(page);
      }
    }
  });
}

async function visit(path, text) {
  await page.goto(url + path);
  await page.getByRole('main').getByText(text).first().waitFor();
}

state('login', () => visit('/', 'You speak to'));
state('board', async () => {
  await enter(page);
  await heading(page, 'All 3 VMs run');
});
state('menu', () => row(page, 'vm1').click({ button: 'right' }));
state('palette', async () => {
  await page.keyboard.press('Escape');
  await page.keyboard.press('Control+k');
});
state('keys', async () => {
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: 'Keys' }).click();
});
state('list', async () => {
  await visit('/?view=list', 'vm1');
  await page.getByLabel('Select vm1').click();
});
state('move', () => visit('/?move=vm1', 'Yes, live'));
state('tray', async () => {
  await page.getByRole('button', { name: 'Move it here' }).first().click();
  await page.getByText('Nothing is interrupted.').waitFor();
});
state('machine', () => visit('/vm/vm2', 'Its definition'));
state('changes', async () => {
  await page.getByRole('button', { name: 'Stop…' }).click();
  await visit('/changes', 'Moves live');
});
state('conflict', async () => {
  hafen('crm', 'resource', 'meta', 'vm2', 'set', 'priority', '7');
  await heading(page, /changed meanwhile/);
  await page.getByText('Stop vm2', { exact: true }).waitFor();
});
state('host', async () => {
  await page.getByRole('button', { name: 'Discard all' }).click();
  await visit('/host/host1', 'What runs there');
});
state('console', async () => {
  await visit('/vm/vm1#console', 'Its definition');
  await page.frameLocator('#console iframe').getByText('HB name=vm1').first().waitFor();
});
state('history', () => visit('/history', 'Undo…'));
for (const [name, path, text] of [
  ['resources', '/config/resources', 'ocf:hafen:qemu'],
  ['form', '/config/edit/vm1', 'Order and place'],
  ['rule', '/config/new/rule?about=vm1', 'does not run there'],
  ['options', '/config/cluster', 'Defaults of operations'],
  ['text', '/config/text', 'offers words'],
  ['new-machine', '/machines/new', 'Give it a name'],
  ['checks', '/checks', 'is last'],
])
  state(name, () => visit(path, text));
state('lost-host', async () => {
  await visit('/', 'vm1');
  await loseHost(page);
});
state('fencing-task', async () => {
  await page.getByRole('link', { name: /^Is host\d off/ }).click();
  await page
    .getByText(/^starts on/)
    .first()
    .waitFor();
});
state('cut-off', async () => {
  await visit('/', 'vm1');
  process.kill(Number(process.env.CONSOLE_PID), 'SIGSTOP');
  await heading(page, /^Cut off/);
});

test('the chosen theme outlasts a reload', async () => {
  process.kill(Number(process.env.CONSOLE_PID), 'SIGCONT');
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByRole('button', { name: 'Light or dark' }).click();
  await visit('/', 'vm1');
  assert.equal(await page.locator('html').getAttribute('data-theme'), 'light');
  assert.deepEqual(faults, []);
});
