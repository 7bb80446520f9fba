// Two who change the same thing, a host that is lost, a phone at 3 a.m.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { addToBatch, confirm, dialog, faults, hafen, hostOf, isUsable, logIn, open, row, url } from './pages.mjs';

const page = await open();
await logIn(page);

const overview = () => page.getByRole('link', { name: 'Overview', exact: true }).click();

test('two who change the same thing are told', async () => {
  await page.goto(url);
  await row(page, 'vm3').click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Shut down…' }).click();
  await addToBatch(page);
  await page.getByRole('link', { name: 'Review' }).waitFor();
  hafen('crm', 'resource', 'meta', 'vm3', 'set', 'priority', '7');
  await page.getByRole('link', { name: 'Review' }).click();
  await page.locator('.conflict').getByText('vm3 was changed meanwhile').waitFor();
  await page.getByText('priority=7').first().waitFor();
  await page.locator('.conflict').getByText('root changed it at').waitFor();
  await isUsable(page);
  await page.getByRole('button', { name: 'Keep mine' }).click();
  await page.locator('main .summary').getByText('vm3 will be stopped').waitFor();
  // A reload loses nothing.
  await page.reload();
  await page.locator('main .summary').getByText('vm3 will be stopped').waitFor();
  await page.getByRole('button', { name: 'Discard all' }).click();
  await page.getByText('The batch is empty').waitFor();
});

test('a VM is restarted, and nothing of that stays', async () => {
  await overview();
  await row(page, 'vm2').click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'More', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Restart…' }).click();
  await dialog(page).locator('.summary').getByText('vm2 will be restarted').waitFor();
  // Its row shows the restart as work, and not as an alarm.
  await Promise.all([row(page, 'vm2').locator('.blue').waitFor({ state: 'attached' }), confirm(page, 'Restart')]);
  assert.match(hafen('events'), /stop of vm2|vm2 stop|stop vm2/);
  await page.locator('.host .vm:not(.coming)[data-name=vm2] .cpu').waitFor();
  assert.ok(!hafen('config', 'show').includes('for-restart'), 'its constraint is gone');
});

test('an evacuation is refused with the name of the VM that cannot leave', async () => {
  hafen('crm', 'resource', 'unmanage', 'vm1');
  const host = await hostOf(page, 'vm1');
  await page.goto(`${url}/host/${host}`);
  await page.locator('main tr[data-name=vm1]').getByText('HA is paused for vm1').waitFor();
  await page.getByRole('button', { name: 'Evacuate…' }).click();
  await dialog(page).getByText('vm1 stays, because it is unmanaged').waitFor();
  assert.ok(await dialog(page).getByRole('button', { name: 'Evacuate', exact: true }).isDisabled());
  await isUsable(page);
  await dialog(page).getByRole('button', { name: 'Cancel' }).click();
  hafen('crm', 'resource', 'manage', 'vm1');
});

test('a lost host is seen at once, and what it ran starts elsewhere', async () => {
  await overview();
  const lost = await page.evaluate(() => {
    const hosts = [...document.querySelectorAll('.host[data-host]')].map((host) => host.dataset.host);
    return hosts.find((host) => host !== 'host1' && document.querySelector(`[data-host=${host}] .vm`));
  });
  const name = await page.locator(`.host[data-host=${lost}] .vm`).first().getAttribute('data-name');
  // Its fencing takes a while, so that one can watch.
  hafen('lab', 'power', lost, '--delay-ms', '3000');
  hafen('lab', 'cut', lost);
  await page.locator(`.host[data-host=${lost}].lost`).waitFor();
  await page.locator(`.host:not(.lost) .vm:not(.coming)[data-name=${name}]`).waitFor();
  await page.getByRole('heading', { name: 'All 3 VMs are running' }).waitFor();
  await page.getByText(`${lost} was fenced at`).first().waitFor();
  await page.goto(`${url}/tasks/fence/${lost}`);
  await page.getByRole('heading', { name: `Is ${lost} off?` }).waitFor();
  await page.getByText(`${lost} has been fenced`).waitFor();
  assert.equal(await page.getByText('Hafen retries the fencing').count(), 0);
  const button = page.getByRole('button', { name: `${lost} is off` });
  await page.getByLabel("Type the host's name").fill(lost);
  assert.ok(await button.isDisabled(), 'a name alone is not enough');
  await isUsable(page);
});

test('a phone has everything, in the dark', async () => {
  const phone = await open({
    viewport: { width: 390, height: 844 },
    colorScheme: 'dark',
    isMobile: true,
    hasTouch: true,
  });
  await logIn(phone);
  await isUsable(phone);
  await phone.getByRole('button', { name: 'Actions for vm1' }).tap();
  await phone.getByRole('menuitem', { name: 'Migrate…' }).tap();
  await dialog(phone).locator('input[type=radio]:enabled').first().waitFor();
  await isUsable(phone);
});

test('no page had a fault', () => assert.deepEqual(faults, []));
