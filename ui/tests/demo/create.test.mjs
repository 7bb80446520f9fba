// A VM from a cloud image, its devices, and its life as a template.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { after, test } from 'node:test';

import { button, field, says, type } from '../forms.mjs';
import { faults, hafen, heading, isUsable, logIn, open, url } from '../pages.mjs';

const page = await open();
await logIn(page);
const card = (name) => page.getByRole('region', { name, exact: true });
const read = async (path) => (await page.request.get(`${url}/api/${path}`)).json();
const devices = (vm) => read(`v2/vms/${vm}/devices`);
const onHost = (script) => hafen('net', 'exec', 'host1', '--', 'sh', '-ec', script);

const key = Buffer.concat([Buffer.from('\0\0\0\x0bssh-ed25519\0\0\0\x20', 'latin1'), Buffer.alloc(32, 7)]);
const KEY = `ssh-ed25519 ${key.toString('base64')} me@laptop`;

after(() => {
  const quietly = (...words) => spawnSync(process.env.HAFEN, [...words, '--yes', '--wait']);
  for (const vm of ['blog', 'base']) quietly('vm', 'delete', vm, '--delete-disks');
  for (const image of ['cloud', 'tools']) quietly('image', 'remove', image);
  onHost('rm -f /run/cloud.raw /run/tools.iso');
});

async function load(label, buffer) {
  const chooser = page.waitForEvent('filechooser');
  await button(page, `${label}: Load file…`).click();
  await (await chooser).setFiles({ name: 'file', mimeType: 'text/plain', buffer });
}

/** Applies the open form of a device, and waits until it closes. */
async function apply(verb) {
  const editor = page.locator('.device-editor');
  await button(editor, verb).click();
  await editor.waitFor({ state: 'detached' }).catch(async () => assert.fail(await editor.innerText()));
}

test('without images, the form leads to adding one, and keeps its input', async () => {
  await page.goto(`${url}/vms/new`);
  await type(page, 'Name', 'base');
  assert.ok(await button(page, 'Create').isDisabled());
  await page.getByRole('link', { name: 'Add image…' }).click();
  await heading(page, 'Images');
  onHost(`yes | head -c 2097152 >/run/cloud.raw
    head -c 32768 /dev/zero >/run/tools.iso; printf '\\001CD001' >>/run/tools.iso; truncate -s 1M /run/tools.iso
    hafen image add cloud /run/cloud.raw --yes --wait
    hafen image add tools /run/tools.iso --yes --wait`);
  await page.goBack();
  assert.deepEqual(
    [await field(page, 'Name').inputValue(), await field(page, 'Image').inputValue()],
    ['base', 'cloud'],
  );
});

test('Windows changes the defaults that are shown', async () => {
  await field(page, 'System').selectOption('Windows');
  await page.locator('summary', { hasText: 'UEFI, Secure Boot, TPM' }).click();
  assert.deepEqual(
    [await field(page, 'ISO').inputValue(), await field(page, 'Memory').inputValue()],
    ['tools', '4 GiB'],
  );
  await field(page, 'Firmware').selectOption('BIOS');
  await field(page, 'TPM').locator('option:checked', { hasText: 'Default (Off)' }).waitFor({ state: 'attached' });
  await isUsable(page);
  await field(page, 'Firmware').selectOption('');
  await field(page, 'System').selectOption('Linux');
});

test('a VM is made from the image, and the page shows how to log in', async () => {
  for (const [name, value] of Object.entries({
    Memory: '64M',
    'Disk 1': '1M',
    'VLAN of network card 1': '10',
    User: 'ops',
  }))
    await type(page, name, value);
  await says(page, 'cloud needs at least 2 MiB.');
  await type(page, 'Disk 1', '8M');
  await load('SSH keys', Buffer.from('-----BEGIN OPENSSH PRIVATE KEY-----\n'));
  await says(page, 'This is a private key.');
  await load('SSH keys', Buffer.from(`\ufeff${KEY}\r\n`, 'utf16le'));
  await field(page, 'IP configuration').selectOption('Fixed address');
  await type(page, 'Address', '192.0.2.10/24');
  await type(page, 'User data', '#cloud-config\npassword: hunter2\n');
  await field(page, 'Do not start the VM yet').check();
  await says(page, 'a card on br0 in VLAN 10');
  assert.equal(await field(page, 'SSH keys').inputValue(), KEY);
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify({ ...sessionStorage })), /hunter2/);
  await isUsable(page);
  await button(page, 'Create').click();
  await says(page, 'ssh ops@192.0.2.10');
  await card('Progress').getByText('Completed', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'Continue' }).click();
  await says(page, 'User ops, 1 SSH key, 192.0.2.10/24, user data');
});

test('disks, cards and CDs are added, changed and removed', async () => {
  await page.goto(`${url}/vm/base/hardware`);
  await button(page, 'Add disk').click();
  await type(page, 'Size', '4M');
  await isUsable(page);
  await apply('Add');
  await button(page, 'Import disk').click();
  await field(page, 'Copy from').selectOption('Image of the cluster');
  await apply('Import');
  await button(page, `Remove disk ${(await devices('base')).disks[1].name}`).click();
  await field(page, 'Also delete its data').check();
  await says(page, 'That cannot be undone');
  assert.ok(await button(page, 'Remove').isDisabled());
  await field(page, 'Type base to confirm').fill('base');
  await apply('Remove');

  await button(page, 'Add network card').click();
  await apply('Add');
  await button(page, 'Edit network card 1').click();
  await type(page, 'VLAN of network card', '');
  await apply('Apply');

  await button(page, 'Add CD drive').click();
  await apply('Add');
  await card('CD drives').getByRole('cell', { name: 'tools', exact: true }).waitFor();
  await page.getByRole('button', { name: /^Eject the CD/ }).click();
  await apply('Eject');
  const { disks, cards, cds } = await devices('base');
  assert.deepEqual(
    [disks.map((disk) => disk.size_mib), cards.map(({ vlan }) => vlan), cds.map(({ source }) => source)],
    [[8, 2], [null, null], [null]],
  );
});

test('a template has no power buttons, is cloned, and becomes a VM again', async () => {
  await button(page, 'Make template…').click();
  await button(page, 'Make template').click();
  await says(page, 'base can be cloned, and is never started.');
  assert.equal(await button(page, 'Start').count(), 0);
  await page.goto(url);
  await page.locator('main .vm[data-name=base]').getByText('template', { exact: true }).last().waitFor();

  await page.goto(`${url}/vms/new`);
  await field(page, 'Start from').selectOption('Template');
  await type(page, 'Name', 'blog');
  await type(page, 'User', 'writer');
  await field(page, 'Storage').selectOption('vms');
  await button(page, 'Create').click();
  await says(page, 'ssh writer@');
  await page.getByRole('link', { name: 'Continue' }).click();
  await page.locator('main .where', { hasText: 'Running on' }).waitFor();

  await page.goto(`${url}/vm/base`);
  await page.getByRole('link', { name: 'Convert to VM…' }).click();
  await button(page, 'Convert to VM').click();
  await button(page, 'Start').waitFor();
});

test('a change that a running VM cannot take is marked', async () => {
  await page.goto(`${url}/vm/blog/hardware`);
  await button(page, 'Edit network card 1').click();
  await field(page, 'Model').selectOption('e1000');
  await says(page, 'This applies from the next start of blog');
  await apply('Apply');
  await card('Network cards').getByText('Changed at the next start').waitFor();
  await button(page, 'Restart…').waitFor();
  // The top bar would cover a part of the disks' buttons.
  await page.evaluate(() => scrollTo(0, 0));
  await isUsable(page);
  // Its disk has no system that could shut down.
  hafen('vm', 'stop', 'blog', '--force');
  assert.deepEqual(faults, []);
});
