// Logging in, and moving machines by hand and by key.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { faults, isUsable, open, password, url, shoot } from './pages.mjs';

const page = await open();
const hostOf = (name) => page.locator('.host', { has: page.locator(`.vm:not(.coming)[data-name=${name}]`) });

test('a wrong password is refused, and nothing tells what was wrong', async () => {
  await page.goto(`${url}/history`);
  await page.getByLabel('User').fill('demo');
  await page.getByLabel('Password').fill('guess');
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('alert').getByText('The user or the password is wrong').waitFor();
  await isUsable(page);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'What happened', level: 1 }).waitFor();
  assert.ok(page.url().endsWith('/history'), 'it leads to where one wanted to go');
  await isUsable(page);
});

test('a machine is dragged to another host, and runs on', async () => {
  await page.getByRole('link', { name: 'Board', exact: true }).click();
  await page.getByRole('heading', { name: 'All 3 VMs run' }).waitFor();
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
  await page.locator(`.host[data-host=${to}].may.over`).getByText('Yes, live').waitFor();
  assert.match(await page.locator(`.host[data-host=${from}]`).innerText(), /It runs here/);
  await page.mouse.up();
  await page.getByText('One change, not applied yet').waitFor();
  await page.getByText('Nothing is interrupted.').waitFor();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.locator(`.host[data-host=${to}] .vm:not(.coming)[data-name=vm1]`).waitFor();
  await page.waitForFunction(() => !document.querySelector('.vm .mark.work'));
  await page.getByText(`vm1 moved live from ${from} to ${to}`).waitFor();
});

test('by keyboard, too, and the page of a machine says why it is there', async () => {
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
  await page.getByRole('heading', { name: `vm2 runs on ${from}` }).waitFor();
  await page.getByText('runs here', { exact: true }).waitFor();
  await isUsable(page);
  await page.getByRole('link', { name: 'host1' }).first().click();
  await page.getByRole('heading', { name: /host1 is/ }).waitFor();
  await isUsable(page);
});

test('several are selected in the list, judged together, and move at once', async () => {
  await page.getByRole('link', { name: 'Board', exact: true }).click();
  await page.getByRole('link', { name: 'List', exact: true }).click();
  const row = (name) => page.locator(`.list tr[data-name=${name}]`);
  await row('vm1').focus();
  await page.keyboard.press('Space');
  await page.getByText('1 selected').waitFor();
  await page.keyboard.press('End');
  await page.keyboard.press('Shift+Space');
  await page.getByText('3 selected').waitFor();
  await isUsable(page);
  await page.getByRole('button', { name: 'Move…' }).click();
  await page.locator('.host.may.over').getByText('live: none is interrupted').waitFor();
  await isUsable(page);
  const to = await page.locator('.host.over').getAttribute('data-host');
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: /^Look/ }).click();
  await page.getByText('Nothing that runs is interrupted.').waitFor();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByRole('heading', { name: /applied/i }).waitFor();
  await page.goto(`${url}/?view=list&sort=host`);
  for (const name of ['vm1', 'vm2', 'vm3']) await row(name).getByRole('link', { name: to }).waitFor();
  await page.waitForFunction(() => !document.querySelector('.list .mark.work'));
});

test('no page had a fault', () => assert.deepEqual(faults, []));
