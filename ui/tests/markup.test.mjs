// Markup from agents, descriptions, attributes, names and addresses is shown as text.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { dialog, faults, hafen, logIn, open, url } from './pages.mjs';

const MARKUP = '<img class=injected src=x onerror=alert(1)>';
const IN_XML = MARKUP.replace('<', '&lt;').replace('>', '&gt;');

const page = await open();
await logIn(page);

async function shows(text) {
  await page
    .getByText(MARKUP + text)
    .filter({ visible: true })
    .first()
    .waitFor();
  assert.equal(await page.locator('.injected').count(), 0);
}

test("an agent's reason and output", async () => {
  const note = `<instance_attributes id="i"><nvpair id="p" name="note" value="${IN_XML}parameter"/></instance_attributes>`;
  const resource = `<primitive id="shop" class="ocf" provider="test" type="markup" description="${IN_XML}description">${note}</primitive>`;
  hafen('cibadmin', '-C', '-o', 'resources', '-X', resource);
  const failure = page.locator('.problems li', { hasText: /host\d(,| and) host\d/ }).filter({ hasText: 'Affected' });
  await failure.getByText('Details').click();
  await shows('reason');
  await shows('output');
  await page.getByRole('link', { name: 'History', exact: true }).click();
  await shows('reason');
});

test('descriptions, parameters and attributes', async () => {
  await page.goto(`${url}/resource/shop/configuration`);
  await shows('description');
  await shows('parameter');
  hafen('crm_attribute', '-N', 'host2', '-n', 'location', '-v', `${MARKUP}rack`);
  await page.locator('.tree a[data-name=host2]').click();
  await shows('rack');
});

test('a resource has the whole menu, and the preview of its clean-up says that it starts', async () => {
  await page.goto(`${url}/resource/shop`);
  await page.getByRole('button', { name: 'More', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Clean up failures…' }).click();
  await dialog(page)
    .locator('.outcome li', { hasText: /Start\s*shop on host\d/ })
    .waitFor();
});

test('names in the configuration and in addresses', async () => {
  for (const path of ['vm/', 'host/', 'tasks/fence/', '?move=']) {
    await page.goto(`${url}/${path}${encodeURIComponent(`${MARKUP}name`)}`);
    await shows('name');
  }
  hafen('cibadmin', '-C', '-o', 'nodes', '-X', `<node id="9" uname="${IN_XML}host"/>`);
  await page.goto(`${url}/`);
  await shows('host');
  assert.deepEqual(faults, []);
});
