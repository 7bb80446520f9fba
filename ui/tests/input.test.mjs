// Every task with the keyboard alone, and the menu and a move by touch.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import {
  arrives,
  dialog,
  faults,
  hafen,
  heading,
  hostOf,
  logIn,
  loseHost,
  middle,
  open,
  password,
  PHONE,
  row,
  url,
} from './pages.mjs';

const page = await open();
const { keyboard } = page;
const button = (name) => page.getByRole('button', { name });
const hasFocus = (element) => element.evaluate((one) => one === document.activeElement && document.hasFocus());

/** Presses a key until an element has the focus. */
async function reach(element, key = 'Tab') {
  for (let presses = 0; presses < 120; presses += 1) {
    if (await hasFocus(element)) return;
    await keyboard.press(key);
  }
  assert.fail(`${key} does not reach ${element}`);
}

async function use(element, key) {
  await reach(element, key);
  await keyboard.press('Enter');
}

async function command(text) {
  await keyboard.press('Control+k');
  await keyboard.type(`${text}\n`);
}

const toOverview = () => use(page.getByRole('link', { name: 'Overview', exact: true }));
const inDialog = (name) => dialog(page).getByRole('button', { name, exact: true });

/** Runs the action of the open dialog, and waits for its success. */
async function run(verb) {
  await inDialog(verb).and(page.locator(':enabled')).waitFor();
  await use(inDialog(verb));
  await dialog(page).getByText('Completed').waitFor();
}

test('log in, and skip to the content', async () => {
  await page.goto(`${url}/`);
  await reach(page.getByLabel('User'));
  await keyboard.type('demo');
  await keyboard.press('Tab');
  await keyboard.type(`${password}\n`);
  await heading(page, 'All 3 VMs are running');
  await use(page.getByRole('link', { name: 'Skip to content' }));
  assert.ok(await hasFocus(page.getByRole('main')));
});

test('migrate a VM, and undo it', async () => {
  const from = await hostOf(page, 'vm1');
  await reach(row(page, 'vm1'));
  await keyboard.press('m');
  await page.locator('.host.may.over').waitFor();
  await keyboard.press('ArrowRight');
  await page.locator('.host.over').getByText('Live migration possible').waitFor();
  const to = await page.locator('.host.over').getAttribute('data-host');
  await keyboard.press('Enter');
  await inDialog('Migrate').waitFor();
  await keyboard.press('Escape');
  await dialog(page).waitFor({ state: 'detached' });
  assert.ok(await hasFocus(row(page, 'vm1')), 'the focus is back on the VM');
  await command(`migrate vm1 to ${to}`);
  await run('Migrate');
  await arrives(page, 'vm1', to);
  await use(inDialog('Undo…'), 'Shift+Tab');
  await run('Undo');
  await arrives(page, 'vm1', from);
  assert.ok(await hasFocus(inDialog('Close')));
  await keyboard.press('Enter');
});

test('shut a VM down by Ctrl K, and start it by its menu', async () => {
  await command('stop vm2');
  await page.getByText('vm2 will be stopped.').waitFor();
  await keyboard.press('Control+Enter');
  await dialog(page).getByText('Completed').waitFor();
  await keyboard.press('Escape');
  await reach(row(page.getByRole('region', { name: 'Not on a host' }), 'vm2'));
  await keyboard.press('Shift+F10');
  await use(page.getByRole('menuitem', { name: 'Start…', exact: true }), 'ArrowDown');
  await run('Start');
  await keyboard.press('Escape');
  await heading(page, 'All 3 VMs are running');
  await keyboard.press('t');
  await page.locator('.drawer li', { hasText: 'Start vm2' }).getByText('Completed').waitFor();
  await keyboard.press('t');
});

test('a menu gives the focus back, and its letters work', async () => {
  await reach(row(page, 'vm3'));
  await keyboard.press('ContextMenu');
  await page.getByRole('menu').waitFor();
  await keyboard.press('Escape');
  assert.ok(await hasFocus(row(page, 'vm3')));
  await keyboard.press('Shift+F10');
  await keyboard.press('w');
  await heading(page, 'vm3');
  assert.equal(page.url(), `${url}/vm/vm3/placement`);
});

test("a VM's console does not trap the keyboard", async () => {
  await use(page.getByRole('link', { name: 'Console' }).first());
  const frame = page.frameLocator('#console iframe');
  await frame.getByText('HB name=vm3').first().waitFor();
  await reach(frame.locator('.xterm textarea'));
  await reach(page.getByRole('link', { name: 'Overview', exact: true }), 'Shift+Tab');
  await keyboard.press('Enter');
});

test('resolve a conflict', async () => {
  await command('stop vm3');
  await page.getByText('vm3 will be stopped.').waitFor();
  await use(inDialog('Add to batch'));
  await keyboard.press('a');
  await heading(page, 'Batch');
  hafen('crm', 'resource', 'meta', 'vm3', 'set', 'priority', '7');
  await page.getByText('vm3 was changed meanwhile').waitFor();
  await use(button('Keep theirs'));
  await page.getByText('The batch is empty.').waitFor();
  await toOverview();
});

test('letters can be switched off', async () => {
  const toggle = async () => {
    await reach(page.getByLabel('Letters without Ctrl'));
    await keyboard.press('Space');
    await keyboard.press('Escape');
  };
  await keyboard.press('?');
  await toggle();
  await reach(row(page, 'vm1'));
  await keyboard.press('w');
  assert.equal(page.url(), `${url}/`);
  await use(button('Account'), 'Shift+Tab');
  await use(button('Keyboard shortcuts'));
  await toggle();
});

test('a long press opens the same menu as a right click, and taps migrate the VM', async () => {
  const phone = await open(PHONE);
  await logIn(phone);
  await phone.getByText('Protected against the failure of one host').first().waitFor();
  await row(phone, 'vm1').scrollIntoViewIfNeeded();
  const screen = await phone.context().newCDPSession(phone);
  const touch = (type, ...touchPoints) => screen.send('Input.dispatchTouchEvent', { type, touchPoints });
  // As on iOS, where a long press is no `contextmenu` event.
  await phone.evaluate(() => addEventListener('contextmenu', (event) => event.stopImmediatePropagation(), true));
  const [x, y] = await middle(row(phone, 'vm1'));
  await touch('touchStart', { x, y });
  await phone.getByRole('menu').waitFor();
  await touch('touchEnd');
  await row(page, 'vm1').click({ button: 'right' });
  const items = (where) => where.getByRole('menuitem').allTextContents();
  assert.deepEqual(await items(phone), await items(page));
  await keyboard.press('Escape');

  await phone.getByRole('menuitem', { name: 'Migrate…' }).tap();
  const target = dialog(phone).locator('label:has(input:enabled)').last();
  const to = await target.locator('b').innerText();
  await target.tap();
  await dialog(phone).locator('.outcome li', { hasText: 'Live migration' }).getByText(`to ${to}`).waitFor();
  await dialog(phone).getByRole('button', { name: 'Migrate', exact: true }).tap();
  await arrives(phone, 'vm1', to);
  await phone.close();
});

test('say that a lost host is off, and log out', async () => {
  const host = await loseHost(page);
  const name = await page.locator(`.host[data-host=${host}] .vm`).first().getAttribute('data-name');
  await page.goto(`${url}/vm/${name}`);
  await page.getByText(`${name} may still be running on ${host}.`).first().waitFor();
  await page
    .getByRole('link', { name: `Is ${host} off?` })
    .first()
    .waitFor();
  await page.goto(url);
  await page.getByRole('link', { name: `Is ${host} off?` }).waitFor();
  await use(page.getByRole('link', { name: `Is ${host} off?` }), '!');
  await page
    .getByText(/^Restarts on/)
    .first()
    .waitFor();
  await reach(page.getByLabel('I switched it off by its management card'));
  await keyboard.press('Space');
  await reach(page.getByLabel("Type the host's name"));
  await keyboard.type(`${host}\n`);
  assert.ok(await button(`${host} is off`).isEnabled(), 'Enter in the field does not confirm');
  await use(button(`${host} is off`));
  await use(page.getByRole('link', { name: 'Go to the Overview' }));
  await heading(page, 'All 3 VMs are running');
  await use(button('Account'), 'Shift+Tab');
  await use(button('Log out'));
  await button('Log in').waitFor();
  assert.deepEqual(faults, []);
});
