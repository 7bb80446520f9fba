// A group on a promotable clone, as with DRBD: what the pages say about it must be true.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { dialog, faults, hafen, heading, logIn, open, url } from './pages.mjs';

function crm(line) {
  hafen('crm', ...line.split(' '));
  hafen('crm_resource', '--wait');
}

for (const line of [
  'node standby host3',
  'configure primitive disk ocf:pacemaker:Stateful',
  'configure clone disks disk meta promotable=true clone-max=2',
  'configure location not-on-3 disks -inf: host3',
  'configure primitive files ocf:pacemaker:Dummy',
  'configure group shop files',
  'configure colocation on-disk inf: shop disks:Promoted',
  'resource move shop host1',
  'node online host3',
])
  crm(line);

const page = await open();
await logIn(page);
const host = (name) => page.locator(`.host[data-host=${name}]`);

/** Types a command, expects texts in its preview, and cancels it. */
async function previews(command, ...texts) {
  await page.getByRole('navigation', { name: 'Tree' }).waitFor();
  await page.keyboard.press('Control+k');
  await page.keyboard.type(`${command}\n`);
  for (const text of texts) await dialog(page).locator('.outcome').getByText(text).first().waitFor();
  await dialog(page).getByRole('button', { name: 'Cancel' }).click();
}

test('the Overview counts other resources, and a group may follow a promotion', async () => {
  await host('host1')
    .getByText(/other resources, 1 promoted/)
    .waitFor();
  await page.goto(`${url}/?move=shop`);
  await host('host2').getByText('Possible with a restart').waitFor();
  await host('host3').getByText('Not eligible').waitFor();
});

test('previews name dropped constraints and new risks, and no risk for what is stopped', async () => {
  await previews('move shop to host2', 'drops the existing constraint cli-prefer-shop');
  await previews('stop shop', 'Still protected against the failure of one host');
  await previews('set standby host2', /If host1 fails afterwards, .*files cannot restart/);
  await previews('pause host1', /reduces protection|cannot restart/);
});

test('an instance shows the rules and events of its clone, and cannot be stopped alone', async () => {
  await page.goto(`${url}/resource/disk:0`);
  await page.getByRole('button', { name: 'Remove not-on-3' }).waitFor();
  await page
    .getByText(/^disk was promoted on host1/)
    .first()
    .waitFor();
  await page.getByRole('button', { name: 'More' }).click();
  assert.ok(await page.getByRole('menuitem', { name: 'Stop…' }).isDisabled());
  await page.goto(`${url}/resource/disk`);
  await heading(page, 'disks');
  await page.locator('.where').getByText('Running on').waitFor();
});

test('maintenance is named as the reason, and has a button to end it', async () => {
  crm('node maintenance host1');
  await page.goto(`${url}/?move=shop`);
  await host('host2').getByText('in maintenance').waitFor();
  await page.goto(url);
  await page.locator('.problems').getByRole('button', { name: 'Resume HA…' }).waitFor();
  await previews('stop shop', 'takes effect when that ends');
});

test('fencing the host of the console warns that the page will be cut off', async () => {
  await page.goto(`${url}/tasks/fence/host1`);
  await page.getByText('This console runs on host1').waitFor();
  assert.deepEqual(faults, []);
});
