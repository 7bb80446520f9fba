// Alerts, users and roles, API tokens and the forms of the configuration. No alert leaves the hosts: the targets are /bin/true and /bin/false.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { button, field, says, shown, type } from '../forms.mjs';
import { confirm, dialog, faults, hafen, isUsable, logIn, open, url } from '../pages.mjs';

const page = await open();
await logIn(page);
const link = (name) => page.getByRole('main').getByRole('link', { name, exact: true });
const rowOf = (name) => page.getByRole('row').filter({ has: page.getByRole('rowheader', { name }) });
const listed = (command) => JSON.parse(hafen(command, 'list', '--json'));
const removeIfThere = (id) => hafen('cibadmin', '-Q').includes(`id="${id}"`) && hafen('alert', 'remove', id);

test('an alert target is saved only if its test arrives, and a secret is never sent back', async (context) => {
  context.after(() => ['pager', 'chat'].forEach(removeIfThere));
  const secrets = ['password-url=https://chat.invalid/rowan', 'password-header-1=X-Key:rowan'];
  hafen(
    'crm',
    'configure',
    'alert',
    'chat',
    '/bin/true',
    'attributes',
    ...secrets,
    'meta',
    'hafen-type=webhook',
    'enabled=false',
  );
  await page.goto(`${url}/alerts`);
  await button(page, 'Add target').click();
  await field(page, 'Command').check();
  await type(page, 'Name', 'pager');
  await type(page, 'Program', 'false');
  await button(page, 'Add…').click();
  await page.locator('.field.error').getByText('Enter an absolute path.').waitFor();
  assert.ok(await button(page, 'Add…').isDisabled());
  await type(page, 'Program', '/bin/false');
  await button(page, 'Add…').click();
  await button(dialog(page), 'Add').click();
  await dialog(page)
    .getByText(/nothing was saved[^]*\/bin\/false failed/)
    .waitFor();
  assert.doesNotMatch(shown(), /pager/);
  await button(dialog(page), 'Cancel').click();
  await type(page, 'Program', '/bin/true');
  await button(page, 'Add…').click();
  await confirm(page, 'Add');
  await button(page, 'Test pager').click();
  await button(page, 'Test from the other hosts').click();
  const results = page.getByRole('region', { name: 'Test of pager' });
  await results
    .getByText(/^(Accepted|Failed)$/)
    .nth(2)
    .waitFor();
  assert.doesNotMatch(await results.innerText(), /Failed/);

  await button(page, 'Edit chat').click();
  await type(page, 'CA file', '/etc/chat.pem');
  await field(page, 'Send a test message before saving').uncheck();
  await isUsable(page);
  await button(page, 'Save…').click();
  await confirm(page, 'Save');
  const stored = hafen('cibadmin', '-Q', '-o', 'alerts');
  for (const value of ['https://chat.invalid/rowan', 'X-Key:rowan', '/etc/chat.pem'])
    assert.ok(stored.includes(value), value);
  assert.doesNotMatch(await page.evaluate(async () => (await fetch('/api/v1/alerts')).text()), /rowan/);
  await button(page, 'Remove pager').click();
  await confirm(page, 'Remove');
  assert.deepEqual(
    listed('alert').map(({ name, enabled }) => [name, enabled]),
    [['chat', false]],
  );
});

test("a token's secret is shown once, creates no other token, and ends with its revocation", async (context) => {
  context.after(
    () => listed('api-token').some(({ name }) => name === 'deploy') && hafen('api-token', 'revoke', 'deploy'),
  );
  await page.goto(`${url}/tokens`);
  await button(page, 'Create token').click();
  await type(page, 'Name', 'deploy');
  await field(page, 'Administrator').check();
  await button(page, 'Create…').click();
  await confirm(page, 'Create');
  const secret = await field(page, 'Secret').inputValue();
  const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ token: { name: 'heir', role: 'administrator', expires: 'never' } });
  const status = async (path, more = {}) => (await fetch(`${url}/api/v1/${path}`, { headers, ...more })).status;
  assert.deepEqual([await status('tokens'), await status('tokens/create', { method: 'POST', body })], [200, 403]);
  await button(page, 'Done').click();
  await button(page, 'Refresh').click();
  await rowOf('deploy')
    .getByText(/^\d\d:\d\d:\d\d$/)
    .waitFor();
  const kept = await page.evaluate(async () => [
    await (await fetch('/api/v1/tokens')).text(),
    localStorage,
    sessionStorage,
  ]);
  assert.ok(!JSON.stringify(kept).includes(secret) && (await field(page, 'Secret').count()) === 0);
  await button(page, 'Revoke deploy').click();
  await confirm(page, 'Revoke');
  assert.equal(await status('tokens'), 401);
});

test('roles are enforced only for an administrator, and a viewer can change nothing', async (context) => {
  context.after(() => {
    hafen('crm_attribute', '-n', 'enable-acl', '-D');
    for (const { name, roles } of listed('user').users) if (roles.length) hafen('user', 'remove', name);
  });
  await page.goto(`${url}/users`);
  await says(page, 'Enforcing roles now would lock you out');
  assert.ok(await button(page, 'Enforce roles…').isDisabled());
  await button(page, 'Add user or group').click();
  await type(page, 'Name', 'bob');
  await field(page, 'Operator').check();
  await field(page, 'Limit to chosen VMs and tags').check();
  await field(page, 'web').check();
  await button(page, 'Save…').click();
  await says(page, 'This would lock you out.');
  await button(page, 'Make demo an administrator…').click();
  await confirm(page, 'Save');
  await button(page, 'Save…').click();
  await confirm(page, 'Save');
  await rowOf('bob').getByText('Operator of web').waitFor();
  await button(page, 'Remove demo').click();
  await dialog(page).getByText('This would lock you out.').waitFor();
  assert.ok(await button(dialog(page), 'Remove').isDisabled());
  await button(dialog(page), 'Cancel').click();

  hafen('user', 'add', 'demo', '--role', 'viewer');
  await says(page, 'Only an administrator can change roles');
  assert.equal(await page.getByRole('main').getByRole('button').count(), 0);
  await page.goto(`${url}/site`);
  await says(page, 'You need the role Administrator');
  assert.equal(await page.getByRole('main').getByRole('alert').count(), 0);
});

test('a rule of a VM with itself cannot be saved, and another one opens the dialog', async () => {
  await page.goto(`${url}/config/rules`);
  await link('Keep together or apart').click();
  await field(page, 'Resource 1').selectOption('mail');
  await field(page, 'Resource 2').selectOption('mail');
  await says(page, 'A rule cannot relate mail to itself');
  await page.locator('.outcome').getByText('relative to itself').waitFor();
  assert.equal(await page.locator('.editor').getByRole('button', { name: /^Save/, disabled: false }).count(), 0);
  await field(page, 'Resource 2').selectOption('build');
  await button(page, 'Save…').click();
  await button(dialog(page), 'Add to batch').waitFor();
  await button(dialog(page), 'Cancel').click();
  assert.deepEqual([/mail-with-build/.test(shown()), faults], [false, []]);
});
