// Snapshots, a TPM, a backup target with a schedule, a backup and its restore, on the demo's running VMs.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { button, field, says, type } from './forms.mjs';
import { confirm, dialog, faults, hafen, isUsable, logIn, open, shoot, url } from './pages.mjs';

const REPOSITORY = '/var/lib/libvirt/images/repository';

const page = await open();
page.setDefaultTimeout(Number(process.env.WAIT_MS ?? 180_000));
await logIn(page);
const main = page.getByRole('main');
const card = (name) => main.getByRole('region', { name, exact: true });
const get = async (path) => (await page.request.get(`${url}/api/v2/${path}`)).json();

async function check(name) {
  await shoot(page, name);
  // A button that is half under the top bar would count as too small.
  await page.evaluate(() => scrollTo(0, 0));
  await isUsable(page);
}

test('a snapshot is taken, reverted to after the typed name, and deleted', async () => {
  await page.goto(`${url}/vm/build/snapshots`);
  await button(page, 'Take snapshot').click();
  await type(page, 'Name', 'first');
  await type(page, 'Description', '<b>before</b>');
  await card('Preview').getByText('first').first().waitFor();
  await check('snapshot-form');
  await button(page, 'Create').click();
  // The demo's guest cannot freeze, and the form stays for that warning.
  await card('Progress').getByText('not frozen').waitFor();
  await button(card('Progress'), 'Close').click();
  await says(page, '<b>before</b>');
  await check('snapshots');
  await button(page, 'Revert to first').click();
  const typed = dialog(page).getByLabel('Type build to confirm');
  await typed.waitFor();
  assert.ok(await button(dialog(page), 'Revert').isDisabled());
  await typed.fill('build');
  await check('revert');
  await confirm(page, 'Revert');
  // The task ends before the VM runs again, and a preview during its start may be refused.
  hafen('crm_resource', '--wait');
  await button(page, 'Delete first').click();
  await confirm(page, 'Delete');
  await says(page, 'No snapshots');
});

test('a TPM is added and removed', async () => {
  await page.goto(`${url}/vm/build/hardware`);
  for (const [verb, hasTpm] of [
    ['Add', true],
    ['Remove', false],
  ]) {
    await button(page, `${verb} TPM`).click();
    await card('Preview').getByText('TPM').first().waitFor();
    await check(`tpm-${verb}`);
    await button(card('Preview'), verb).click();
    await card(`${verb} TPM`).waitFor({ state: 'detached' });
    assert.equal((await get('vms/build/devices')).has_tpm, hasTpm);
  }
});

test('a target needs its password kept, and never shows it again', async () => {
  await page.goto(`${url}/backups`);
  await button(page, 'Add target').click();
  await type(page, 'Name', 'nas');
  await type(page, 'Path', REPOSITORY);
  await button(page, 'Generate').click();
  const password = await field(page, 'Password').inputValue();
  await button(page, 'Add…').click();
  await says(page, 'nothing can be restored');
  await check('target-form');
  await main.getByLabel('I have stored this password').check();
  await button(page, 'Add…').click();
  await confirm(page, 'Add');
  await card('VMs without a recent backup').getByRole('link', { name: 'build' }).waitFor();
  await button(page, 'Edit target nas').click();
  assert.equal(await field(page, 'Password').inputValue(), '');
  assert.ok(!JSON.stringify(await get('backup-targets')).includes(password));
  await button(page, 'Cancel').click();
});

test('a schedule is run, and the age of its backup is shown', async () => {
  await button(page, 'Add schedule').click();
  await type(page, 'Name', 'nightly');
  await field(page, 'Chosen VMs').check();
  await main.getByRole('group', { name: 'VMs' }).getByLabel('build').check();
  await type(page, 'Times', 'sometimes');
  await button(page, 'Add…').click();
  await main.getByRole('alert').waitFor();
  await check('schedule-form');
  await type(page, 'Times', '03:30');
  await button(page, 'Add…').click();
  await confirm(page, 'Add');
  await button(page, 'Run nightly').click();
  await confirm(page, 'Back up');
  await card('VMs without a recent backup').getByRole('link', { name: 'build' }).waitFor({ state: 'detached' });
  await button(page, 'Browse nas').click();
  await card('Backups in nas').getByRole('rowheader', { name: 'Configuration' }).waitFor();
  await check('backups');
  await page.goto(`${url}/?view=list`);
  await main.locator('[data-name=build] .of-backup', { hasText: 'ago' }).waitFor();
  assert.equal(await main.locator('[data-name=web] .of-backup').innerText(), 'None');
});

test('a backup is restored beside its VM, and in place only after the typed name', async () => {
  await page.goto(`${url}/vm/build/backups`);
  await main
    .getByRole('button', { name: /^Restore build from/ })
    .first()
    .click();
  const restore = button(card('Preview'), 'Restore');
  await field(page, 'In place').check();
  await card('Preview').getByText('Use the backup').waitFor();
  await card('Preview').getByLabel('Type build to confirm').waitFor();
  assert.ok(await restore.isDisabled());
  await check('restore-form');
  await field(page, 'As a new VM').check();
  await restore.click();
  await says(page, 'build-restored is off');
  assert.match(hafen('vm', 'list'), /build-restored/);
  assert.deepEqual(faults, []);
});

test('a deleted VM comes back with its tags, the configuration is downloaded, and the target is pruned', async () => {
  hafen('vm', 'delete', 'build', '--delete-disks', '--wait');
  await page.goto(`${url}/backups`);
  await button(page, 'Browse nas').click();
  await button(page, 'Restore missing VMs').click();
  // The demo's VMs boot a kernel of the host.
  await main.getByLabel('Trust the definitions').check();
  await check('restore-all-form');
  await button(page, 'Restore…').click();
  await dialog(page).getByText('gets its tags back: dev').waitFor();
  await confirm(page, 'Restore');
  assert.deepEqual((await get('vms/build')).tags, ['dev']);
  await main.getByRole('button', { name: /^Download the configuration/ }).click();
  await field(page, 'Site file').check();
  const [saved] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
  assert.equal(saved.suggestedFilename(), 'site.toml');
  await button(page, 'Prune nas').click();
  await confirm(page, 'Prune');
  assert.deepEqual(faults, []);
});
