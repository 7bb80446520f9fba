// Logging in, and migrating VMs by hand and by key.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { confirm, dialog, faults, isUsable, open, password, url, shoot } from './pages.mjs';

const page = await open();
const hostOf = (name) => page.locator('main .host', { has: page.locator(`.vm:not(.coming)[data-name=${name}]`) });

test('a wrong password is refused, and nothing tells what was wrong', async () => {
  await page.goto(`${url}/history`);
  await page.getByLabel('User').fill('demo');
  await page.getByLabel('Password').fill('guess');
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('alert').getByText('The user or the password is wrong').waitFor();
  await isUsable(page);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'History', level: 1 }).waitFor();
  assert.ok(page.url().endsWith('/history'), 'it leads to where one wanted to go');
  await isUsable(page);
});

test('a VM is dragged to another host, and runs on', async () => {
  await page.getByRole('link', { name: 'Overview', exact: true }).first().click();
  await page.getByRole('heading', { name: 'All 3 VMs are running' }).waitFor();
  await shoot(page, 'board');
  await isUsable(page);
  const from = await hostOf('vm1').getAttribute('data-host');
  const to = from === 'host3' ? 'host1' : 'host3';
  const row = await page.locator('.vm[data-name=vm1]').boundingBox();
  const target = await page.locator(`.host[data-host=${to}]`).boundingBox();
  await page.mouse.move(row.x + 60, row.y + 10);
  await page.mouse.down();
  await page.mouse.move(row.x + 90, row.y + 16, { steps: 4 });
  await page.mouse.move(target.x + 100, target.y + 100, { steps: 8 });
  await page.locator(`.host[data-host=${to}].may.over`).getByText('Live migration possible').waitFor();
  assert.match(await page.locator(`.host[data-host=${from}]`).innerText(), /Current host/);
  await page.mouse.up();
  await dialog(page).getByText(`Migrate vm1 to ${to}`).first().waitFor();
  await dialog(page).getByText('No downtime.').waitFor();
  await page.evaluate(() => {
    const note = () => (window.problemsSeen ||= document.querySelector('[data-problem=move]')?.textContent);
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true });
  });
  await confirm(page, 'Migrate');
  await page.locator(`.host[data-host=${to}] .vm:not(.coming)[data-name=vm1]`).waitFor();
  await page.waitForFunction(() => !document.querySelector('.vm .mark.work'));
  await page.getByRole('main').getByText(`vm1 migrated live from ${from} to ${to}`).first().waitFor();
  assert.equal(await page.evaluate(() => window.problemsSeen), undefined, 'the migration raised a warning');
});

test('by keyboard, too, and the page of a VM says why it is there', async () => {
  const from = await hostOf('vm2').getAttribute('data-host');
  await page.locator('.vm[data-name=vm2]').focus();
  await page.keyboard.press('m');
  await page.locator('.host.may.over').waitFor();
  await page.keyboard.press('ArrowRight');
  const to = await page.locator('.host.over').getAttribute('data-host');
  assert.notEqual(to, from);
  await page.keyboard.press('Escape');
  await page.locator('.vm[data-name=vm2]').focus();
  await page.keyboard.press('w');
  await page.locator('main .where', { hasText: `Running on ${from}` }).waitFor();
  await page.getByText('Runs here', { exact: true }).waitFor();
  await isUsable(page);
  await page.getByRole('link', { name: 'host1' }).first().click();
  await page.getByRole('heading', { name: 'host1', level: 1 }).waitFor();
  await isUsable(page);
});

test('several are selected in the list, judged together, and move at once', async () => {
  await page.getByRole('link', { name: 'Overview', exact: true }).first().click();
  await page.getByRole('link', { name: 'List', exact: true }).click();
  const row = (name) => page.locator(`.list tr[data-name=${name}]`);
  await row('vm1').focus();
  await page.keyboard.press('Space');
  await page.getByText('1 selected').waitFor();
  await page.keyboard.press('End');
  await page.keyboard.press('Shift+Space');
  await page.getByText('3 selected').waitFor();
  await isUsable(page);
  await page.getByRole('button', { name: 'Migrate…' }).click();
  await page.locator('.host.may.over').getByText('Live, no downtime').waitFor();
  await isUsable(page);
  const to = await page.locator('.host.over').getAttribute('data-host');
  await page.keyboard.press('Enter');
  await dialog(page).getByText('No downtime.').waitFor();
  await confirm(page, 'Migrate');
  await page.goto(`${url}/?view=list&sort=host`);
  for (const name of ['vm1', 'vm2', 'vm3']) await row(name).getByRole('link', { name: to }).waitFor();
  await page.waitForFunction(() => !document.querySelector('.list .mark.work'));
});

test('no page had a fault', () => assert.deepEqual(faults, []));
