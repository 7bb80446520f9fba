// The pages of a host, of updates and of adding a host.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { dialog, faults, hafen, heading, isUsable, logIn, open, shoot, url } from '../pages.mjs';

const page = await open({ viewport: { width: 1440, height: 900 } });
const card = (name) => page.getByRole('region', { name, exact: true });
const button = (name, where = page.locator('main')) => where.getByRole('button', { name, exact: true });
const get = async (path) => (await page.request.get(`${url}/api/${path}`)).json();
const post = (path, data) => page.request.post(`${url}/api/v1/${path}`, { data });
await logIn(page);
const { hosts } = await get('v2/hosts');

test("a host's page shows its hardware, its health, and the failover of each VM", async () => {
  const { name, status } = hosts.find((host) => host.status.vms.length);
  await page.goto(`${url}/host/${name}`);
  await heading(page, name);
  await card('Hardware and versions').getByText('libvirt').waitFor();
  const health = (part, text) =>
    card('Health').getByRole('listitem').filter({ hasText: part }).getByText(text).waitFor();
  await health('Cluster link 0', 'connected to all other hosts');
  await health('Watchdog', 'Not in use');
  await health('Clock', /^Agrees with host\d/);
  await health('Pool vms', /free|Not measured/);
  await button('Test fence device').click();
  await health('Fence device fencing', `Reports that ${name} is on`);
  for (const vm of status.vms) {
    const cells = card('VMs').locator(`tr[data-name=${vm}]`);
    await cells.getByText(/Restarts on host\d/).waitFor();
    assert.match(await cells.innerText(), /(in about|within) \d/);
    assert.ok(!(await cells.innerText()).includes(`on ${name}`));
  }
  await card('VMs').getByRole('button', { name: 'Memory' }).click();
  assert.match(await card('VMs').locator('th[aria-sort=ascending]').innerText(), /Memory/);
  await isUsable(page);
});

test('nothing begins without its preview', async () => {
  const refused = [
    await post('hosts/host2/evacuation/apply', { reboot: true }),
    await post('shutdown', { typed: 'demo' }),
    await post('shutdown', { typed: 'other', seen: (await get('v1/shutdown')).seen }),
  ];
  assert.deepEqual(
    refused.map((reply) => reply.status()),
    [409, 409, 422],
  );
});

test('an evacuation shows each VM, and ends with a host that is safe to switch off', async (context) => {
  const loaded = hosts.filter((host) => host.status.vms.length);
  const { name, status } = loaded.sort((one, other) => one.status.vms.length - other.status.vms.length)[0];
  context.after(async () => {
    hafen('node', 'online', name);
    hafen('crm_resource', '--wait');
    const { vms } = (await get(`v2/hosts/${name}`)).status;
    for (const vm of status.vms.filter((one) => !vms.includes(one)))
      hafen('vm', 'migrate', vm, name, '--once', '--wait');
  });
  await page.goto(`${url}/host/${name}`);
  await button('Evacuate…').click();
  await dialog(page).getByText(`${status.vms[0]} migrates live to`).waitFor();
  await button('Evacuate', dialog(page)).click();
  await card('Evacuation').waitFor();
  await card('Evacuation').getByText(`${name} is empty and safe to switch off`).waitFor();
  assert.deepEqual((await get(`v2/hosts/${name}`)).status.vms, []);
  await page.reload();
  for (const vm of status.vms)
    await card('Evacuation')
      .getByRole('listitem')
      .filter({ hasText: vm })
      .getByText(/^Running on host\d/)
      .waitFor();
  await button('Bring online…').waitFor();
  await shoot(page, 'host-evacuated');
});

test('the page of updates lists the versions, and previews the order of the hosts', async () => {
  await page.goto(`${url}/updates`);
  await card('Hosts').getByRole('columnheader', { name: 'Corosync' }).waitFor();
  assert.equal(
    await card('Hosts')
      .getByRole('cell', { name: (await get('v1/about')).version, exact: true })
      .count(),
    3,
  );
  await isUsable(page);
  await page.getByLabel('Include host1').uncheck();
  await button('Preview update…').click();
  await dialog(page)
    .getByText(/in this order: host[23], host[23]\./)
    .waitFor();
  await button('Cancel', dialog(page)).click();
  await button('Shut down cluster…').click();
  await dialog(page).getByLabel('Type demo to confirm').waitFor();
  assert.ok(await button('Shut down', dialog(page)).isDisabled());
});

test('the page of a lost host has its last contact and a retry, and drops its question when the host is back', async (context) => {
  const [view, evidence] = [await get('v1/cluster'), await get('v1/hosts/host3')];
  const lost = structuredClone(view);
  Object.assign(lost.hosts.host3, { state: 'unclean', condition: 'wrong' });
  let shown = lost;
  const links = [{ link: 0, connected: false, heard_ms: Date.now() - 120_000 }];
  const stream = () => ({
    contentType: 'text/event-stream',
    body: `event: picture\ndata: ${JSON.stringify(shown)}\n\n`,
  });
  context.after(() => page.unrouteAll({ behavior: 'ignoreErrors' }));
  await page.route('**/api/v1/cluster/live*', (route) => route.fulfill(stream()));
  await page.route('**/api/v1/hosts/host3', (route) =>
    route.fulfill({ json: { ...evidence, links, asks: 'confirm-off', is_retrying: true } }),
  );
  await page.goto(`${url}/tasks/fence/host3`);
  await heading(page, 'Is host3 off?');
  await card('Evidence')
    .getByText(/\(2 min.* ago\)/)
    .waitFor();
  await page.getByLabel('I switched it off by its management card').check();
  await page.getByText('Hafen retries the fencing').waitFor();
  await shoot(page, 'host-lost');
  shown = view;
  await heading(page, 'host3 is back');
  assert.equal(await page.locator('main form').count(), 0);
});

test('the join command is shown once, and is stored nowhere in the browser', async () => {
  await page.goto(`${url}/hosts/add`);
  await button('Create join command').click();
  assert.match(await page.locator('main pre').innerText(), /^echo hafen1-\S+ \| hafen join \S+ --token-file -$/);
  await page.getByText('Waiting for the new host').waitFor();
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location])), /hafen1-/);
  assert.deepEqual(faults, []);
});
