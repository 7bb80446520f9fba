// The Overview and the Checks of the demo.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { confirm, faults, hafen, hostOf, isUsable, logIn, open, row, url } from '../pages.mjs';

const page = await open({ viewport: { width: 1440, height: 900 } });
await logIn(page);
const main = page.getByRole('main');
const tile = (title) => main.locator('.tile', { has: page.getByText(title, { exact: true }) });

test('the tiles sum the cluster up, and a simulated failure shows each VM on its target', async () => {
  await tile('Hosts').getByText('3 of 3 online').waitFor();
  await tile('Fencing').getByText('3 of 3 hosts').waitFor();
  await tile('Protection').getByText('Survives 1 host failure').waitFor();
  assert.equal(await main.locator('.tile').count(), 5);
  const host = await hostOf(page, 'web');
  await main.getByRole('button', { name: `What if ${host} fails?` }).hover();
  const target = main.locator('.host', { has: page.locator('.coming', { hasText: 'web' }) });
  const name = await target.getAttribute('data-host');
  assert.notEqual(name, host);
  await row(main, 'web').getByText(`restarts on ${name}`).waitFor();
  assert.match(await target.innerText(), /[1-9][\d.]* [MG]iB reserved for failover/);
  await page.mouse.move(0, 0);
  await target.waitFor({ state: 'detached' });
});

test('a warning is acknowledged for all users, and its button fixes it', async () => {
  const host = await hostOf(page, 'mail');
  hafen('crm', 'configure', 'location', 'cli-prefer-mail', 'mail', 'inf:', host);
  try {
    const warning = main.locator('.problems li', { hasText: `mail is pinned to ${host}` });
    await warning.getByRole('button', { name: 'Acknowledge', exact: true }).click();
    await warning.waitFor({ state: 'detached' });
    const { hosts } = JSON.parse(hafen('status', '--json'));
    assert.ok(hosts.some(({ attributes }) => attributes['#hafen-acknowledged']?.includes('"demo"')));
    await main.getByRole('button', { name: /Show \d+ acknowledged/ }).click();
    await warning.getByText('Acknowledged by demo').waitFor();
    await warning.getByRole('button', { name: 'Unacknowledge' }).click();
    await warning.getByRole('button', { name: 'Acknowledge', exact: true }).waitFor();
    await isUsable(page);
    await warning.getByRole('button', { name: 'Remove rule…' }).click();
    await confirm(page, 'Apply');
    await warning.waitFor({ state: 'detached' });
  } finally {
    hafen('crm', 'resource', 'clear', 'mail');
  }
});

test('the list filters by tag', async () => {
  await main.getByRole('link', { name: 'List', exact: true }).click();
  await main.locator('tr[data-name=web]').getByRole('button', { name: 'Filter by shop' }).click();
  await main.locator('tr[data-name=mail]').waitFor({ state: 'detached' });
  assert.match(page.url(), /filter=shop/);
  assert.equal(await main.locator('tr[data-name=web]').count(), 1);
});

test('the checks show the same memory as the overview, and recovery times on a scale', async () => {
  await main.getByRole('link', { name: 'Hosts', exact: true }).click();
  const memory = await main.locator('[data-host=host1] .memory-text').innerText();
  await page.goto(`${url}/checks`);
  assert.equal(await main.locator('.capacity li', { hasText: 'host1' }).locator('.memory-text').innerText(), memory);
  await main.getByText('is last').first().waitFor();
  await main.locator('.scale').getByText('0 s', { exact: true }).waitFor();
  assert.deepEqual(faults, []);
});
