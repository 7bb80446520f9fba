// An edit outlasts a reload, a second tab, the end of the session and the death of the daemon.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { addToBatch, arrives, enter, faults, hafen, heading, hostOf, logIn, middle, open, row, url } from './pages.mjs';

const page = await open();
await logIn(page);
await heading(page, 'All 3 VMs are running');
const to = (await hostOf(page, 'vm1')) === 'host3' ? 'host2' : 'host3';
const target = page.locator(`.host[data-host=${to}]`);
const onHost1 = (script) => hafen('lab', 'exec', 'host1', '--', 'sh', '-c', script);

async function hasBothChanges(where) {
  await heading(where, 'Batch');
  await where.getByText('2 changes, not applied').waitFor();
  await where.getByText('vm2 will be stopped.').waitFor();
  assert.deepEqual(await where.locator('.changes li div').allInnerTexts(), [`Move vm1 to ${to}`, 'Stop vm2']);
}

test('a drop before the hosts have answered keeps the move open', async () => {
  let answer;
  const held = new Promise((resolve) => (answer = resolve));
  await page.route('**/resources/vm1/hosts', (route) => held.then(() => route.continue()));
  await row(page, 'vm1').scrollIntoViewIfNeeded();
  await page.mouse.move(...(await middle(row(page, 'vm1'))));
  await page.mouse.down();
  await page.mouse.move(...(await middle(target)), { steps: 4 });
  await page.mouse.up();
  await page.getByText('Choose a host for vm1').waitFor();
  answer();
  await target.and(page.locator('.over')).getByText('Live migration possible').waitFor();
});

test('a reload and a second tab lose nothing', async () => {
  const second = await page.context().newPage();
  await second.goto(`${url}/vm/vm2`);
  await heading(second, 'vm2');
  await page.reload();
  await target.getByRole('button', { name: 'Migrate here' }).click();
  await addToBatch(page);
  await second.getByText('1 change in the batch').waitFor();
  await second.getByRole('button', { name: 'Shut down' }).click();
  await addToBatch(second);
  await page.getByText('2 changes in the batch').waitFor();
  await second.close();
  await page.getByRole('link', { name: 'Review' }).click();
  await page.reload();
  await hasBothChanges(page);
});

test('a session that ends loses nothing', async () => {
  await page.evaluate(() => fetch('/api/v1/log-out', { method: 'POST' }));
  await page.getByText('Your session has ended.').waitFor();
  await enter(page);
  await hasBothChanges(page);
});

test('nor does one that is found to have ended on Apply', async () => {
  await page.getByText('Still protected against the failure of one host').waitFor();
  await page.context().clearCookies();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await enter(page);
  await hasBothChanges(page);
  assert.ok(!hafen('config', 'history').includes('console at'), 'nothing was applied');
});

test('while the daemon is dead the page says so, and another host takes the edit', async () => {
  // Frozen first, so that stopping its service cannot shut it down cleanly.
  const service = `${process.env.HAFEN} lab service`;
  onHost1(`id=$(pgrep -of 'hafen daemon'); kill -STOP $id; ${service} stop daemon &
    until ${service} status daemon | grep -q stopp; do sleep 0.1; done; kill -KILL $id; wait`);
  await page.getByText('No response for').waitFor();
  await heading(page, 'Connection to host1 lost');
  assert.match(await page.title(), /^\d+ .*old – /);
  assert.equal(await page.locator('[inert] button', { hasText: 'Apply' }).count(), 1);

  const other = await page.context().newPage();
  await other.goto(await page.getByRole('link', { name: 'Switch to host2' }).getAttribute('href'));
  await enter(other);
  await other.getByRole('dialog').getByText('Stop vm2').waitFor();
  assert.equal(await other.evaluate(() => localStorage.getItem('hafen-changes-demo')), null, 'a link adds nothing');
  await other.getByRole('button', { name: 'Add to batch' }).click();
  await hasBothChanges(other);
  await other.getByText('host2 as demo').waitFor();
  await other.close();
  onHost1(`${service} start daemon`);
});

test('the page recovers by itself, and the edit is applied', async () => {
  await page.locator('.cut-off').waitFor({ state: 'detached' });
  hafen('crm_resource', '--wait');
  await hasBothChanges(page);
  await page.getByText('Still protected against the failure of one host').waitFor();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.locator('div.run').getByText('Completed').waitFor();
  await page.getByRole('link', { name: 'Back to the Overview' }).click();
  await arrives(page, 'vm1', to);
  await row(page, 'vm2').getByText('stopped').waitFor();
});

test('a host without quorum calls no VM down that it cannot see', async () => {
  hafen('lab', 'power', 'host1', '--fail');
  hafen('lab', 'cut', 'host1');
  await heading(page, 'host1 is isolated and has no quorum');
  await row(page, 'vm1').getByText('unknown').waitFor();
  assert.equal(await row(page, 'vm1').locator('.red').count(), 0);
  assert.doesNotMatch(await page.locator('.problems').innerText(), /vm1/);
  // The others fence it as soon as they can. After that reboot, it does not even know where the VMs were.
  hafen('lab', 'power', 'host1', '--delay-ms', '0');
  await row(page.getByRole('region', { name: 'Not on a reachable host' }), 'vm1')
    .getByText('unknown')
    .waitFor();
  assert.doesNotMatch(await page.locator('.problems').innerText(), /vm1|is offline/);
  await row(page, 'vm1').getByRole('link').click();
  await heading(page, 'vm1');
  await page.locator('.page-title').getByText('Unknown').waitFor();
  assert.deepEqual(faults, []);
});
