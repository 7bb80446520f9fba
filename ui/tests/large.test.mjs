// 32 hosts with 1,000 VMs: how much is asked, sent and drawn. `console.rs` stands in for the daemon.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';

import { dialog, faults, isUsable, logIn, middle, open, shoot, url } from './pages.mjs';

/** The pages' own files and the first picture, in bytes as they are sent. */
const SCRIPT_MAXIMUM = 150_000;
const PICTURE_MAXIMUM = 600_000;
/** Requests to the API for the first page, whatever the size of the cluster. */
const REQUESTS_MAXIMUM = 10;
/** What may be drawn anew for one VM: its dot, and what tells the time. */
const NODES_MAXIMUM = 20;

test('a large cluster is small to send and to draw', async () => {
  const page = await open();
  let sent = [];
  page.on('response', async (response) => {
    const isStream = response.url().includes('/live');
    const sizes = isStream ? null : await response.request().sizes();
    sent.push([new URL(response.url()).pathname, sizes?.responseBodySize ?? 0]);
  });
  await logIn(page);
  await page.locator('.load-chart canvas').first().waitFor();
  const scripts = sent.filter(([path]) => path.endsWith('.js'));
  const bytes = scripts.reduce((sum, [, size]) => sum + size, 0);
  // Files from the folder PAGES are not compressed.
  assert.ok(process.env.PAGES || (bytes > 0 && bytes < SCRIPT_MAXIMUM), `${scripts}`);
  sent = [];
  await page.goto(`${url}/`);
  await page.locator('.cells a[data-name=vm0999]').waitFor();
  await page.locator('.load-chart canvas').first().waitFor();
  assert.equal(await page.locator('.big .cells a').count(), 1000);
  assert.equal(await page.locator('.big .host').count(), 32);
  // Dots are small; who cannot hit one types its name.
  await isUsable(page, ['target-size']);
  // Charts and activity are requested again as time passes, so each address counts once.
  const requests = [...new Set(sent.map(([path]) => path))].filter((path) => path.startsWith('/api/'));
  assert.ok(requests.length <= REQUESTS_MAXIMUM, `requests: ${requests}`);
  const picture = await page.evaluate(async () => (await (await fetch('/api/v1/cluster')).text()).length);
  assert.ok(picture < PICTURE_MAXIMUM, `the picture has ${picture} bytes`);

  await page.evaluate(() => {
    window.changed = new Set();
    const watch = { subtree: true, childList: true, attributes: true, characterData: true };
    new MutationObserver((all) => all.forEach((one) => window.changed.add(one.target))).observe(document.body, watch);
  });
  writeFileSync(process.env.TRIGGER, '.');
  await page.locator('.cells a.hot[data-name=vm0500]').waitFor();
  const nodes = await page.evaluate(() => window.changed.size);
  assert.ok(nodes <= NODES_MAXIMUM, `${nodes} nodes were drawn anew`);

  await page.getByRole('main').getByRole('searchbox').fill('vm05 host1');
  await page.locator('.cells a.found').first().waitFor();
  assert.deepEqual(faults, []);
});

/** Rows of a table that are drawn, whatever it holds. */
const ROWS_MAXIMUM = 80;

test('a thousand VMs are a list that draws what can be seen', async () => {
  const page = await open();
  await logIn(page);
  const rows = page.locator('.list tbody tr[data-name]');
  const row = (name) => page.locator(`.list tr[data-name=${name}]`);
  await page.getByRole('link', { name: 'List', exact: true }).click();
  await row('vm0000').waitFor();
  await isUsable(page);
  assert.ok((await rows.count()) <= ROWS_MAXIMUM, `${await rows.count()} rows are drawn`);
  await row('vm0000').focus();
  await page.keyboard.press('End');
  await page.waitForFunction(() => document.activeElement?.dataset.name === 'vm0999');
  assert.ok((await rows.count()) <= ROWS_MAXIMUM, `${await rows.count()} rows are drawn at the end`);

  await page.getByRole('button', { name: 'CPU' }).click();
  await page.getByRole('button', { name: 'CPU' }).click();
  await page.waitForFunction(() => document.querySelector('.list tr[data-name]')?.dataset.name === 'vm0500');
  assert.match(page.url(), /view=list&sort=-cpu/);
  await page.getByRole('main').getByRole('searchbox').fill('host7');
  await page.getByText('32 of 1000 VMs').waitFor();
  // What is seen has an address.
  await page.reload();
  await page.getByText('32 of 1000 VMs').waitFor();

  await rows.nth(0).getByRole('checkbox').click();
  await rows
    .nth(9)
    .getByRole('checkbox')
    .click({ modifiers: ['Shift'] });
  await page.getByText('10 selected').waitFor();
  assert.equal(await page.locator('.list tbody input:checked').count(), 10);
  await page.getByRole('button', { name: 'Migrate…' }).click();
  await page.locator('.host.may').first().waitFor();
  assert.equal(await page.locator('.host.may').count(), 31, 'all but the one where they run');
  await page.getByText('Live, no downtime').or(page.getByText('All are restarted')).first().waitFor();
  await page.keyboard.press('Escape');
  await page.getByText('32 of 1000 VMs').waitFor();
  assert.deepEqual(faults, []);
});

test('all hosts stay in place and answer while a VM is dragged', async () => {
  const page = await open();
  await logIn(page);
  await page.locator('.load-chart canvas').first().waitFor();
  await page.locator('.big').evaluate((tiles) => tiles.scrollIntoView());
  const asked = [];
  page.on('request', (request) => /\/(resources|places|proposals)/.test(request.url()) && asked.push(request.url()));
  const target = page.locator('.host[data-host=host20]');
  await page.evaluate(() => document.fonts.ready);
  const place = await target.boundingBox();
  await page.mouse.move(...(await middle(page.locator('.cells [data-name=vm0000]'))));
  await page.mouse.down();
  await page.mouse.move(...(await middle(target)));
  await page.locator('.chosen-host', { hasText: 'vm0000 to host20' }).getByText('Also moves').waitFor();
  assert.deepEqual(await target.boundingBox(), place);
  assert.equal(await page.locator('.brief', { hasText: /^\s*Eligible/ }).count(), 31);
  assert.ok(asked.length <= 2, `one request for all hosts, and one for the chosen one: ${asked}`);
  await shoot(page, 'large-drag');
  await page.mouse.up();
  await dialog(page).getByText('Migrate vm0000 to host20').first().waitFor();
  assert.deepEqual(faults, []);
});
