// Every page of the demo in both themes, 390 and 1440 px wide, on a normal day and in an incident: no finding of axe, no error
// message, and no sideways scrolling. With SHOTS=FOLDER, a screenshot of each is saved there.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { addToBatch, dialog, enter, faults, hafen, heading, isUsable, open, shoot, url } from './pages.mjs';

const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 844 };
const page = await open();
page.setDefaultTimeout(120_000);
const main = page.locator('#main');
const tour = page.getByRole('complementary', { name: 'Demo tour' });
const button = (where, name) => where.getByRole('button', { name }).first();

/** Waits until nothing is loading any more. */
async function loaded() {
  await page.getByRole('heading', { level: 1 }).first().waitFor();
  // Some parts begin to load only when others have.
  for (let round = 0; round < 2; round++) {
    await page.waitForTimeout(300);
    await page.waitForFunction(() => !document.querySelector('.loading'));
  }
}

/** A test that brings the page into a state, and checks that state in all four looks. */
function state(name, reach) {
  test(name, async () => {
    await page.setViewportSize(DESKTOP);
    await reach();
    for (const size of [DESKTOP, PHONE]) {
      await page.setViewportSize(size);
      await loaded();
      for (const colorScheme of ['light', 'dark']) {
        await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
        await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
        await shoot(page, `${name}-${colorScheme}-${size.width}`);
        await isUsable(page);
      }
    }
  });
}

async function visit(path) {
  await page.goto(url + path);
  await loaded();
  assert.deepEqual(await main.locator('.tone-bad[role=alert]').allInnerTexts(), [], path);
  assert.doesNotMatch(await page.getByRole('heading', { level: 1 }).first().innerText(), /^Page /);
}

function pages(prefix, paths) {
  for (const [name, path] of Object.entries(paths)) state(prefix + name, () => visit(path));
}

state('login', () => visit('/'));
state('overview', async () => {
  await enter(page);
  await heading(page, /^All 4 VMs/);
});
state('menu', () => main.locator('[data-name=web]').first().click({ button: 'right' }));
state('search', async () => {
  await page.keyboard.press('Escape');
  await page.keyboard.press('Control+k');
  await page.keyboard.type('web');
});
state('keys', async () => {
  await visit('/');
  await page.keyboard.press('?');
  await page.getByRole('dialog').waitFor();
});
pages('', {
  list: '/?view=list',
  move: '/?move=web',
  vm: '/vm/web',
  'vm-hardware': '/vm/web/hardware',
  'vm-snapshots': '/vm/web/snapshots',
  'vm-backups': '/vm/web/backups',
  'vm-placement': '/vm/web/placement',
  'vm-events': '/vm/web/events',
  'vm-configuration': '/vm/web/configuration',
  'new-vm': '/vms/new',
  import: '/vms/import',
  'import-files': '/vms/import/files',
  images: '/images',
  backups: '/backups',
  resource: '/resource/fencing',
  host: '/host/host2',
  'add-host': '/hosts/add',
  drill: '/tasks/fence/host2?drill',
  updates: '/updates',
  history: '/history',
  incidents: '/incidents',
  resources: '/config/resources',
  rules: '/config/rules',
  fencing: '/config/fencing',
  options: '/config/cluster',
  permissions: '/config/rights',
  text: '/config/text',
  form: '/config/edit/fencing',
  rule: '/config/new/rule?about=web',
  site: '/site',
  checks: '/checks',
  alerts: '/alerts',
  users: '/users',
  tokens: '/tokens',
});
state('vm-console', async () => {
  await visit('/vm/web/console');
  await main.frameLocator('iframe').getByText('web:~#').first().waitFor();
});
state('migrate', async () => {
  await visit('/vm/web');
  await button(main, 'Migrate').click();
  await dialog(page).getByText('host3').first().waitFor();
});
state('action', async () => {
  await visit('/vm/build');
  await button(main, 'Shut down').click();
  await dialog(page).waitFor();
});
state('batch', async () => {
  await addToBatch(page);
  await visit('/changes');
});
state('conflict', async () => {
  hafen('crm', 'resource', 'meta', 'build', 'set', 'priority', '7');
  await main.locator('.conflict').waitFor();
});
state('tasks', async () => {
  await button(page, /^Discard/).click();
  await visit('/');
  await button(page, /^Tasks/).click();
});
state('tour', async () => {
  await visit('/');
  await button(tour, 'Show tour').click();
});

test('the tour causes a failover, and the page of web shows it', async () => {
  await page.setViewportSize(DESKTOP);
  const watched = await page.context().newPage();
  watched.setDefaultTimeout(180_000);
  await watched.route('**', (route) => route.continue());
  await watched.goto(await tour.getByRole('link', { name: 'Open the page of web' }).getAttribute('href'));
  await heading(watched, 'web is responding');
  for (let step = 1; step < 5; step++) await button(tour, 'Next').click();
  await button(tour, 'Cut the power of host2').click();
  await tour.getByText('host2 has no power').waitFor();
  await heading(watched, 'web is not responding');
  await watched.getByText(/No reply for \d+ s\. web has booted again\./).waitFor();
  assert.equal(await watched.locator('#boots').innerText(), '2');
  await shoot(watched, 'page-of-web');
  await watched.close();
  await button(tour, 'Hide tour').click();
});
state('incident', async () => {
  await visit('/incidents');
  await main.getByRole('link', { name: 'host2 stopped responding' }).click();
  await main.getByText('host2 rejoined the cluster').first().waitFor();
});
pages('recovered-', { overview: '/', vm: '/vm/web' });

state('lost-overview', async () => {
  // Only a person can prove a host off whose fence device fails.
  hafen('lab', 'power', 'host3', '--fail');
  await visit('/');
  await button(tour, 'Show tour').click();
  await button(tour, 'Pull cables').click();
  await tour.getByText('host3 is unplugged').waitFor();
  await button(tour, 'Hide tour').click();
  await main.getByRole('link', { name: 'Is host3 off?' }).first().waitFor();
});
pages('lost-', {
  list: '/?view=list',
  vm: '/vm/db',
  host: '/host/host3',
  fence: '/tasks/fence/host3',
  history: '/history',
  checks: '/checks',
  incidents: '/incidents',
});
state('lost-incident', async () => {
  await main
    .getByRole('link', { name: /^host3 / })
    .first()
    .click();
  await heading(page, /^host3 /);
});
state('cut-off', async () => {
  await visit('/');
  process.kill(Number(process.env.CONSOLE_PID), 'SIGSTOP');
  await heading(page, 'Connection to host1 lost');
});

test('the chosen theme outlasts a reload', async () => {
  process.kill(Number(process.env.CONSOLE_PID), 'SIGCONT');
  await page.setViewportSize(DESKTOP);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByLabel('Account of demo').first().click();
  await button(page, 'Light or dark').click();
  await visit('/');
  assert.equal(await page.locator('html').getAttribute('data-theme'), 'light');
  assert.deepEqual(faults, []);
});
