// 32 hosts with 1,000 machines: how much is asked, sent and drawn. `console.rs` stands in for the daemon.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';

import { faults, isUsable, logIn, middle, open, shoot, url } from './pages.mjs';

/** The pages' own files and the first picture, in bytes as they are sent. */
const SCRIPT_MAXIMUM = 150_000;
const PICTURE_MAXIMUM = 600_000;
/** What may be drawn anew for one machine: its dot, and what tells the time. */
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
  const script = sent.find(([path]) => path.endsWith('.js'));
  assert.ok(script[1] > 0 && script[1] < SCRIPT_MAXIMUM, `${script}`);
  sent = [];
  await page.goto(`${url}/`);
  await page.locator('.cells a[data-name=vm0999]').waitFor();
  assert.equal(await page.locator('.big .cells a').count(), 1000);
  assert.equal(await page.locator('.big .host').count(), 32);
  // Dots are small; who cannot hit one types its name.
  await isUsable(page, ['target-size']);
  assert.ok(sent.length <= 10, `requests: ${sent.map(([path]) => path)}`);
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

  await page.getByRole('searchbox').fill('vm05 host1');
  await page.locator('.cells a.found').first().waitFor();
  assert.deepEqual(faults, []);
});

/** Rows of a table that are drawn, whatever it holds. */
const ROWS_MAXIMUM = 80;

test('a thousand machines are a list that draws what can be seen', async () => {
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
  await page.getByRole('searchbox').fill('host7');
  await page.getByText('32 of 1000 machines').waitFor();
  // What is seen has an address.
  await page.reload();
  await page.getByText('32 of 1000 machines').waitFor();

  await rows.nth(0).getByRole('checkbox').click();
  await rows
    .nth(9)
    .getByRole('checkbox')
    .click({ modifiers: ['Shift'] });
  await page.getByText('10 selected').waitFor();
  assert.equal(await page.locator('.list tbody input:checked').count(), 10);
  await page.getByRole('button', { name: 'Move…' }).click();
  await page.locator('.host.may').first().waitFor();
  assert.equal(await page.locator('.host.may').count(), 31, 'all but the one where they run');
  await page.getByText('live: none is interrupted').or(page.getByText('stopped meanwhile')).first().waitFor();
  await page.keyboard.press('Escape');
  await page.getByText('32 of 1000 machines').waitFor();
  assert.deepEqual(faults, []);
});

test('all hosts stay in place and answer while a machine is dragged', async () => {
  const page = await open();
  await logIn(page);
  const asked = [];
  page.on('request', (request) => asked.push(request.url()));
  const target = page.locator('.host[data-host=host20]');
  await page.evaluate(() => document.fonts.ready);
  const place = await target.boundingBox();
  await page.mouse.move(...(await middle(page.locator('[data-name=vm0000]'))));
  await page.mouse.down();
  await page.mouse.move(...(await middle(target)));
  await page.locator('.chosen-host', { hasText: 'vm0000 to host20' }).getByText('With it').waitFor();
  assert.deepEqual(await target.boundingBox(), place);
  assert.equal(await page.locator('.brief', { hasText: 'Yes' }).count(), 31);
  assert.ok(asked.length <= 2, `one request for all hosts, and one for the chosen one: ${asked}`);
  await shoot(page, 'large-drag');
  await page.mouse.up();
  await page.getByText('Move vm0000 to host20').waitFor();
  assert.deepEqual(faults, []);
});
