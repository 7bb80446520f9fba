// Opens, fills and saves the form of every installed resource agent and fence agent. No resource is started.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { apply, button, shown, type } from './forms.mjs';
import { faults, hafen, logIn, open, url } from './pages.mjs';

const page = await open();
await logIn(page);
const ask = (path) => page.evaluate(async (path) => (await fetch(`/api/v1/${path}`)).json(), path);
const agents = (await ask('agents')).agents.filter((name) => /^(ocf:heartbeat|stonith):/.test(name));
const SAMPLE = { integer: '7', second: '7', time: '7s', duration: '7s', timeout: '7s', port: '7' };

// Without a host that runs anything or probes, no agent is called but for its metadata.
hafen(
  'crm',
  '-F',
  'configure',
  'property',
  'stop-all-resources=true',
  'enable-startup-probes=false',
  'stonith-enabled=false',
);
await page.goto(`${url}/config/resources`);

test('both packages are installed', () => {
  for (const kind of ['ocf:heartbeat:', 'stonith:fence_'])
    assert.ok(agents.filter((name) => name.startsWith(kind)).length > 50, kind);
});

async function fill({ name, kind }) {
  const control = page.locator('section', { hasText: /^Parameters/ }).getByLabel(name, { exact: true });
  if (await control.evaluate((one) => one.tagName === 'SELECT')) return (await control.selectOption({ index: 1 }))[0];
  const value = SAMPLE[kind] ?? `a ${name}`;
  await control.fill(value);
  return value;
}

for (const agent of agents) {
  test(agent, async (context) => {
    const { parameters, message } = await ask(`agents/${encodeURIComponent(agent)}`);
    await page.getByRole('link', { name: 'Configuration' }).click();
    if (agent.startsWith('stonith:')) await page.getByRole('link', { name: 'Fencing', exact: true }).first().click();
    await page.getByRole('link', { name: /^Add a (resource|fence device)$/ }).click();
    await type(page, 'Agent', agent);
    if (!parameters) {
      // The agent itself fails here, as in the shell. The form must say so.
      assert.throws(() => hafen('crm', 'ra', 'info', agent));
      await page.locator('.field.error').waitFor();
      await button(page, 'Cancel').click();
      return context.skip(message);
    }
    await page.getByRole('heading', { name: 'Operations' }).waitFor();
    await type(page, 'Name', 'tried');
    const more = page.locator('section', { hasText: /^Parameters/ }).locator('.rest > summary');
    if (await more.count()) {
      await more.click();
      await page.locator('.rest .field').first().waitFor();
    }
    const offered = parameters.filter((one) => !one.is_deprecated);
    assert.equal(
      await page
        .locator('section', { hasText: /^Parameters/ })
        .locator('.field')
        .count(),
      offered.length,
    );
    const wanted = offered.filter((one, at) => one.is_required || (at < 3 && !one.name.startsWith('pcmk_')));
    const given = [];
    for (const one of wanted) given.push([one.name, await fill(one)]);
    await button(page, 'Save…').click();
    await apply(page);
    const saved = hafen('cibadmin', '-Q', '--xpath', '//primitive[@id="tried"]');
    hafen('cibadmin', '-D', '-X', '<primitive id="tried"/>');
    assert.ok(saved.includes(`type="${agent.split(':').at(-1)}"`), saved);
    for (const [name, value] of given)
      assert.ok(saved.includes(`name="${name}" value="${value}"`), `${name} in ${saved}`);
  });
}

test('nothing is left, and no page has failed', () => assert.deepEqual([/tried/.test(shown()), faults], [false, []]));
