// History and incidents. The last test kills a host, so this file runs after all others.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { confirm, faults, hafen, heading, isUsable, logIn, open, PHONE, url } from '../pages.mjs';

const page = await open();
await logIn(page);
const main = page.getByRole('main');
const entries = main.locator('.activity li');
const status = (...options) => JSON.parse(hafen(...options, 'status', '--json'));
const hostOf = (vm) => status().resources.find(({ id }) => id === vm).hosts[0];

async function saved(control) {
  const [download] = await Promise.all([page.waitForEvent('download'), control.click()]);
  return readFileSync(await download.path(), 'utf8');
}

test('a move is one entry in the history, and its Undo moves the VM back', async () => {
  const [from, began] = [hostOf('mail'), Date.now()];
  const to = from === 'host2' ? 'host3' : 'host2';
  await page.goto(`${url}/history?about=mail&from=${began}`);
  hafen('vm', 'migrate', 'mail', to, '--once', '--wait');
  const move = entries.filter({ hasText: `mail migrated live from ${from} to ${to}` });
  await move.getByText('Completed').waitFor();
  await entries.nth(1).waitFor({ state: 'detached' });
  assert.match(await move.innerText(), /root\s+Completed\s+[\d.]+ s/);
  await move.getByRole('button', { name: 'Undo…' }).click();
  await confirm(page, 'Migrate');
  assert.equal(hostOf('mail'), from);

  await entries
    .filter({ hasText: `to ${from}` })
    .filter({ hasText: 'migrated live' })
    .waitFor();
  await main.getByRole('searchbox').fill('MAIL live demo');
  await move.waitFor({ state: 'detached' });
  const lines = (await saved(main.getByRole('button', { name: 'Export CSV' }))).trim().split('\n');
  assert.equal(lines.length, 2);
  assert.match(lines[1], new RegExp(`"mail migrated live from ${to} to ${from}","","demo","succeeded"`));
  await page.setViewportSize(PHONE.viewport);
  await isUsable(page);
  await page.setViewportSize({ width: 1280, height: 800 });
});

test('the loss of a host has a page that names its VMs and their downtime, and that host knows it too', async () => {
  // The console runs on host1, which must stay. Of the others, the coordinator is the harder case.
  const { coordinator, resources } = status();
  const vmsOn = (host) => resources.filter((one) => one.virtual_machine && one.hosts[0] === host).map(({ id }) => id);
  const host = [coordinator, 'host2', 'host3'].find((one) => one !== 'host1' && vmsOn(one).length);
  await page.goto(`${url}/incidents`);
  await main.getByText('The logs reach back to').waitFor();
  hafen('lab', 'kill', host);
  await main.getByRole('link', { name: `${host} stopped responding` }).click();
  await heading(page, `${host} stopped responding`);
  await main.getByText('Resolved').waitFor();
  const steps = new RegExp(`stopped responding[^]*began to fence ${host}[^]*${host} was fenced[^]*started on host`);
  assert.match(await main.locator('.chain').innerText(), steps);
  for (const vm of vmsOn(host)) {
    const row = main.getByRole('row').filter({ has: page.getByRole('rowheader', { name: vm }) });
    assert.match(await row.innerText(), new RegExp(`${host}\\s+Restarted on ${hostOf(vm)}\\s+\\d+ (s|min)`));
  }
  await main.locator('.graph').getByText(`fence ${host}`).waitFor();
  await isUsable(page);

  await main.locator('.chain').getByText(`${host} rejoined the cluster`).waitFor();
  const exported = JSON.parse(await saved(main.getByRole('button', { name: 'Export JSON' })));
  assert.ok(page.url().endsWith(`/incidents/${exported.id}`));
  const report = await saved(main.getByRole('link', { name: 'Export text' }));
  assert.ok(report.startsWith(`# ${host} stopped responding\n`), report);
  assert.equal(hafen('--host', host, 'incident', 'show', exported.id), report);

  await page.goto(`${url}/vm/${vmsOn(host)[0]}`);
  await main.locator(`dd a[href="/incidents/${exported.id}"]`).waitFor();
  assert.deepEqual(faults, []);
});
