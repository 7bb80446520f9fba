// A VM's serial port and screen, and that they follow it to another host.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { faults, hafen, isUsable, logIn, open, url } from './pages.mjs';

const page = await open();
await logIn(page);

test('a VM has a serial port and a screen, wherever it runs', async () => {
  await page.goto(`${url}/vm/vm1`);
  await page.getByRole('main').getByRole('link', { name: 'Console', exact: true }).first().click();
  const console = page.frameLocator('#console iframe');
  const lines = console.locator('.xterm-rows');
  await lines
    .getByText(/HB name=vm1 boot=/)
    .first()
    .waitFor();
  await isUsable(page);
  const fits = await lines.evaluate((rows) => {
    const { right, bottom } = rows.getBoundingClientRect();
    return (
      right <= innerWidth &&
      bottom <= innerHeight &&
      [...rows.children].every((one) => one.scrollWidth <= one.clientWidth)
    );
  });
  assert.ok(fits, 'no column or line of the terminal is cut off');

  const title = await page.locator('main .where').innerText();
  const to = title.includes('host2') ? 'host3' : 'host2';
  hafen('vm', 'migrate', 'vm1', to);
  await page.locator('main .where', { hasText: `Running on ${to}` }).waitFor();
  // That command holds it there.
  hafen('crm', 'resource', 'clear', 'vm1');
  const before = await lines.innerText();
  await page.waitForFunction((old) => {
    const rows = document.querySelector('#console iframe').contentDocument.querySelector('.xterm-rows');
    return !rows.closest('.old') && rows.innerText !== old;
  }, before);

  await console.getByRole('button', { name: 'Screen' }).click();
  await page.waitForFunction(() => {
    const canvas = document.querySelector('#console iframe').contentDocument.querySelector('canvas');
    if (!canvas?.width) return false;
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return data.some((value, at) => at % 4 !== 3 && value > 100);
  });
  await console.getByRole('button', { name: 'Type text…' }).click();
  await console.getByRole('textbox', { name: 'Text' }).fill('Grüße');
  await console.getByRole('button', { name: 'Send' }).click();
  await console.getByText('This keyboard has no ü ß').waitFor();
  await isUsable(page);
  assert.deepEqual(faults, []);
});
