// Two who change the same thing, a host that is lost, a phone at 3 a.m.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { faults, hafen, isUsable, logIn, open, url } from './pages.mjs';

const page = await open();
await logIn(page);

test('two who change the same thing are told', async () => {
  await page.goto(`${url}/vm/vm3`);
  await page.getByRole('button', { name: 'Stop…' }).click();
  await page.getByRole('link', { name: /Look and apply/ }).waitFor();
  hafen('crm', 'resource', 'meta', 'vm3', 'set', 'priority', '7');
  await page.getByRole('link', { name: /Look and apply/ }).click();
  await page.getByRole('heading', { name: /the same thing was changed meanwhile/ }).waitFor();
  await page.getByText('priority=7').first().waitFor();
  await page
    .locator('.conflict')
    .getByText(/^root: /)
    .waitFor();
  await isUsable(page);
  await page.getByRole('button', { name: 'Take mine' }).click();
  await page.getByRole('listitem').filter({ hasText: 'Stops' }).getByText('vm3').waitFor();
  // A reload loses nothing.
  await page.reload();
  await page.getByRole('listitem').filter({ hasText: 'Stops' }).getByText('vm3').waitFor();
  await page.getByRole('button', { name: 'Discard all' }).click();
  await page.getByRole('heading', { name: 'There are no changes' }).waitFor();
});

test('a machine is restarted, and nothing of that stays', async () => {
  await page.getByRole('link', { name: 'Board', exact: true }).click();
  const row = page.locator('.vm[data-name=vm2]');
  await row.locator('.curve path[d^=M]').waitFor({ state: 'attached', timeout: 70_000 });
  await row.click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Restart…' }).click();
  await page.getByRole('link', { name: /Look and apply/ }).click();
  await page.getByRole('listitem').filter({ hasText: 'Restarts' }).getByText('vm2').waitFor();
  await page.getByText('One that runs is interrupted.').first().waitFor();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByRole('heading', { name: 'Applied' }).waitFor();
  await page.getByRole('link', { name: 'Board', exact: true }).click();
  // It is told on the row, and is no alarm.
  await page.locator('.vm[data-name=vm2] .blue').waitFor();
  await page
    .getByText(/^vm2 stopped on/)
    .first()
    .waitFor();
  await page.locator('.host .vm:not(.coming)[data-name=vm2] .cpu').waitFor();
  assert.ok(!hafen('config', 'show').includes('for-restart'), 'its constraint is gone');
});

test('standby names first who cannot leave', async () => {
  hafen('crm', 'resource', 'unmanage', 'vm1');
  const host = await page.locator('.host', { has: page.locator('.vm[data-name=vm1]') }).getAttribute('data-host');
  await page.locator(`.host[data-host=${host}] header`).click({ button: 'right' });
  await page.getByRole('menuitem', { name: 'Standby…' }).click();
  await page
    .getByText(/vm1 cannot leave/)
    .first()
    .waitFor();
  const first = page.locator('.outcome li:not(.soft)').first();
  assert.match(await first.innerText(), /Cannot leave\s+vm1 on host\d \(the cluster leaves it alone\)/);
  await isUsable(page);
  await page.getByRole('button', { name: 'Discard all' }).click();
  hafen('crm', 'resource', 'manage', 'vm1');
});

test('a lost host is seen at once, and what it ran starts elsewhere', async () => {
  await page.getByRole('link', { name: 'Board', exact: true }).click();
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
  await page.getByRole('heading', { name: 'All 3 VMs run' }).waitFor();
  await page.getByText(`${lost} was fenced at`).waitFor();
  await page.goto(`${url}/tasks/fence/${lost}`);
  await page.getByRole('heading', { name: `Is ${lost} off?` }).waitFor();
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
  await phone.getByRole('button', { name: 'What can be done with vm1' }).tap();
  await phone.getByRole('menuitem', { name: 'Move…' }).tap();
  await phone
    .getByRole('button', { name: /Move it here/ })
    .first()
    .waitFor();
  await isUsable(phone);
});

test('no page had a fault', () => assert.deepEqual(faults, []));
