// The tour of the demo, and the page that web serves. No host is harmed: the requests for failures are answered here.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { faults, isUsable, logIn, open, shoot } from '../pages.mjs';

const page = await open();
await logIn(page);
const tour = page.getByRole('complementary', { name: 'Demo tour' });
const button = (name) => tour.getByRole('button', { name });

test('the first step opens the page of web, whose counter runs', async () => {
  await button('Show tour').click();
  await isUsable(page);
  await shoot(page, 'tour');
  const watched = await page.context().newPage();
  // With PAGES, the context would answer with the console's own document.
  await watched.route('**', (route) => route.continue());
  await watched.goto(await tour.getByRole('link', { name: 'Open the page of web' }).getAttribute('href'));
  await watched.getByRole('heading', { name: 'web is responding' }).waitFor();
  const first = Number(await watched.locator('#requests').innerText());
  await watched.waitForFunction((old) => Number(document.getElementById('requests').textContent) > old, first);
  await shoot(watched, 'page-of-web');
  await watched.close();
});

test('the buttons name their host, and the step outlasts a reload', async () => {
  const sent = [];
  await page.route('**/api/demo', (route) => {
    if (route.request().method() === 'GET') return route.fallback();
    sent.push(route.request().postDataJSON());
    return route.fulfill({ status: 409, body: `refusal ${sent.length}` });
  });
  await tour.getByLabel('Cause a failure on').selectOption('host2');
  for (const [at, name] of ['Cut power', 'Pull cables', 'Heal all'].entries()) {
    await button(name).click();
    await tour.getByText(`refusal ${at + 1}`).waitFor();
  }
  const wanted = [{ action: 'cut-power', host: 'host2' }, { action: 'unplug', host: 'host2' }, { action: 'heal' }];
  assert.deepEqual(sent, wanted);
  await button('Next').click();
  await page.reload();
  await tour.getByRole('link', { name: 'Open the console of web' }).waitFor();
  assert.deepEqual(faults, []);
});
