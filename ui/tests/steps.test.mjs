// The tasks of the chapters 3 to 8 of the book, each within a limit of steps. docs/tasks/console.md says how steps are counted.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { button, field, shown, type } from './forms.mjs';
import { faults, hafen, hostOf, logIn, open, row, url } from './pages.mjs';

const page = await open();
page.setDefaultTimeout(30_000);
await logIn(page);

const link = (name) => () => page.getByRole('link', { name, exact: true }).first().click();
const press = (name) => () => button(page, name).click();
const fill = (name, text) => () => type(page, name, text);
const pick = (name, option) => () => field(page, name).last().selectOption(option);
const menu = (name) => () => row(page, name).click({ button: 'right' });
const item = (name) => () => page.getByRole('menuitem', { name }).first().click();
const apply = () => page.getByRole('button', { name: /^Apply| now$/ }).click();
const resource = (agent) => [link('Configuration'), link('Add a resource'), fill('Agent', agent)];
const tie = (name) => [link('Configuration'), link('Order and place'), link(name)];

/** The act, hb_gui's steps, the console's, and what is in the configuration afterwards. */
const ACTS = [
  ['a resource with one parameter', 13, [...resource('Dummy'), fill('fake', 'vg'), apply], /fake=vg/],
  [
    'a clone of a new resource',
    17,
    [...resource('ping'), fill('host_list', '127.0.0.1'), press('Run it on all hosts (clone)'), apply],
    /^clone ping-clone ping/m,
  ],
  [
    'a fence device with one parameter',
    12,
    [
      link('Configuration'),
      link('Fencing'),
      link('Add a fence device'),
      fill('Agent', 'meatware'),
      fill('hostlist', 'host9'),
      apply,
    ],
    /stonith:meatware/,
  ],
  [
    'a location',
    9,
    [
      ...tie('Prefer or avoid a host'),
      pick('Resource 1', 'dummy'),
      pick('How strongly', 'never runs on'),
      pick('Host', 'host3'),
      apply,
    ],
    /^location \S+ dummy -inf: host3/m,
  ],
  [
    'a colocation',
    9,
    [...tie('Keep together or apart'), pick('Resource 1', 'dummy'), pick('Resource 2', 'ping-clone'), apply],
    /^colocation/m,
  ],
  [
    'an order',
    8,
    [...tie('Start in order'), pick('Resource 1', 'ping-clone'), pick('Resource 2', 'dummy'), apply],
    /^order/m,
  ],
  ['stickiness', 3, [link('Options…'), fill('resource-stickiness', '100000'), apply], /resource-stickiness=100000/],
  ['maintenance mode', 3, [link('Options…'), pick('maintenance-mode', 'Yes'), apply], /maintenance-mode=true/],
  ['its end', 3, [link('Options…'), pick('maintenance-mode', 'No'), apply], /maintenance-mode=false/],
  ['unmanage', 3, [menu('vm1'), item(/unmanage/), apply], /is-managed=false/],
  ['manage', 3, [menu('vm1'), item('Manage it again'), apply], /^(?![^]*is-managed=false)/],
  ['clean up', 4, [menu('vm1'), item('Clean up its failures'), apply], /vm1/],
  [
    'migrate',
    5,
    [
      menu('vm1'),
      item('Move…'),
      () =>
        page
          .getByRole('button', { name: /^Move it here/ })
          .first()
          .click(),
      apply,
    ],
    /vm1/,
  ],
  ['clear', 3, [menu('vm1'), item('Clear its moves and bans'), apply], /^(?![^]*cli-prefer)/],
  ['stop', 3, [menu('vm1'), item('Stop…'), apply], /target-role=Stopped/],
  ['start', 3, [menu('vm1'), item('Start'), apply], /^(?![^]*target-role=Stopped)/],
  [
    'standby',
    3,
    [
      () => page.locator('[data-kind=host][data-name=host3]').first().click({ button: 'right' }),
      item('Standby…'),
      apply,
    ],
    /standby=on/,
  ],
];

for (const [act, most, steps, made] of ACTS) {
  test(`${act}: ${steps.length} steps, hb_gui ${most}`, async () => {
    assert.ok(steps.length <= most);
    await page.goto(url);
    const before = act === 'migrate' && (await hostOf(page, 'vm1'));
    for (const step of steps) await step();
    await page.getByText('Applied', { exact: true }).waitFor();
    hafen('crm_resource', '--wait');
    assert.match(shown(), made);
    if (before) assert.notEqual(hafen('crm_resource', '-r', 'vm1', '-W', '-Q').trim(), before);
    assert.deepEqual(faults, []);
  });
}
