// Every task with the keyboard alone, and the menu and a move by touch.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import {
  arrives,
  faults,
  hafen,
  heading,
  hostOf,
  logIn,
  loseHost,
  middle,
  open,
  password,
  PHONE,
  row,
  url,
} from './pages.mjs';

const page = await open();
const { keyboard } = page;
const button = (name) => page.getByRole('button', { name });
const hasFocus = (element) => element.evaluate((one) => one === document.activeElement && document.hasFocus());

/** Presses a key until an element has the focus. */
async function reach(element, key = 'Tab') {
  for (let presses = 0; presses < 80; presses += 1) {
    if (await hasFocus(element)) return;
    await keyboard.press(key);
  }
  assert.fail(`${key} does not reach ${element}`);
}

async function use(element, key) {
  await reach(element, key);
  await keyboard.press('Enter');
}

async function command(text) {
  await keyboard.press('Control+k');
  await keyboard.type(`${text}\n`);
}

const toBoard = () => use(page.getByRole('link', { name: 'Board', exact: true }));

test('log in, and skip to the content', async () => {
  await page.goto(`${url}/`);
  await reach(page.getByLabel('User'));
  await keyboard.type('demo');
  await keyboard.press('Tab');
  await keyboard.type(`${password}\n`);
  await heading(page, 'All 3 VMs run');
  await use(page.getByRole('link', { name: 'To the content' }));
  assert.ok(await hasFocus(page.getByRole('main')));
});

test('move a machine, and undo it', async () => {
  const from = await hostOf(page, 'vm1');
  await reach(row(page, 'vm1'));
  await keyboard.press('m');
  await page.locator('.host.may.over').waitFor();
  await keyboard.press('ArrowRight');
  await page.locator('.host.over').getByText('Yes, live').waitFor();
  const to = await page.locator('.host.over').getAttribute('data-host');
  await keyboard.press('Enter');
  await button(/^Apply/).waitFor();
  assert.ok(await hasFocus(row(page, 'vm1')), 'the focus is back on the machine');
  await keyboard.press('a');
  await arrives(page, 'vm1', to);
  await use(button('Undo…'));
  await use(button(/^Apply/));
  await arrives(page, 'vm1', from);
});

test('stop a machine by Ctrl K, and start it by its menu', async () => {
  await command('stop vm2');
  await page.getByText('One that runs is interrupted.').waitFor();
  await keyboard.press('Control+Enter');
  await heading(page, /^Applied$/);
  await toBoard();
  await reach(row(page.getByRole('region', { name: 'On no host' }), 'vm2'));
  await keyboard.press('Shift+F10');
  await use(page.getByRole('menuitem', { name: 'Start', exact: true }), 'ArrowDown');
  await use(button(/^Apply/));
  await heading(page, 'All 3 VMs run');
});

test('a menu gives the focus back, and its letters work', async () => {
  await reach(row(page, 'vm3'));
  await keyboard.press('ContextMenu');
  await page.getByRole('menu').waitFor();
  await keyboard.press('Escape');
  assert.ok(await hasFocus(row(page, 'vm3')));
  await keyboard.press('Shift+F10');
  await keyboard.press('w');
  await heading(page, /vm3 runs on/);
  await use(page.getByLabel('Score on host1'));
  await page.locator('.score[open]').waitFor();
});

test("a machine's console does not trap the keyboard", async () => {
  await use(page.getByRole('link', { name: 'Console' }), 'Shift+Tab');
  const frame = page.frameLocator('#console iframe');
  await frame.getByText('HB name=vm3').first().waitFor();
  await reach(frame.locator('.xterm textarea'));
  await reach(page.getByRole('link', { name: 'Board', exact: true }), 'Shift+Tab');
  await keyboard.press('Enter');
});

test('resolve a conflict', async () => {
  await command('stop vm3');
  await heading(page, /One change/);
  hafen('crm', 'resource', 'meta', 'vm3', 'set', 'priority', '7');
  await use(button('Leave it so'));
  await heading(page, 'There are no changes');
  await toBoard();
});

test('letters can be switched off', async () => {
  const toggle = async () => {
    await reach(page.getByLabel('Letters without Ctrl'));
    await keyboard.press('Space');
    await keyboard.press('Escape');
  };
  await keyboard.press('?');
  await toggle();
  await reach(row(page, 'vm1'));
  await keyboard.press('w');
  assert.equal(page.url(), `${url}/`);
  await use(button('Keys'));
  await toggle();
});

test('a long press opens the same menu as a right click, and taps move the machine', async () => {
  const phone = await open(PHONE);
  await logIn(phone);
  await phone.getByText('Any one host may fail').waitFor();
  const screen = await phone.context().newCDPSession(phone);
  const touch = (type, ...touchPoints) => screen.send('Input.dispatchTouchEvent', { type, touchPoints });
  // As on iOS, where a long press is no `contextmenu` event.
  await phone.evaluate(() => addEventListener('contextmenu', (event) => event.stopImmediatePropagation(), true));
  const [x, y] = await middle(row(phone, 'vm1'));
  await touch('touchStart', { x, y });
  await phone.getByRole('menu').waitFor();
  await touch('touchEnd');
  await row(page, 'vm1').click({ button: 'right' });
  const items = (where) => where.getByRole('menuitem').allTextContents();
  assert.deepEqual(await items(phone), await items(page));
  await keyboard.press('Escape');

  await phone.getByRole('menuitem', { name: 'Move…' }).tap();
  const target = phone.locator('.host.may').first();
  const to = await target.getAttribute('data-host');
  await target.getByText('Yes, live').waitFor();
  await target.getByRole('button', { name: 'Move it here' }).tap();
  await phone.getByRole('button', { name: /^Apply/ }).tap();
  await arrives(phone, 'vm1', to);
  await phone.close();
});

test('say that a lost host is off, and log out', async () => {
  const host = await loseHost(page);
  const name = await page.locator(`.host[data-host=${host}] .vm`).first().getAttribute('data-name');
  await page.goto(`${url}/vm/${name}`);
  await page.getByText(`It may still run on ${host}.`).waitFor();
  await page.getByRole('link', { name: `${host} is off`, exact: true }).waitFor();
  await page.goto(url);
  await page.getByRole('link', { name: `Is ${host} off?` }).waitFor();
  await use(page.getByRole('link', { name: `Is ${host} off?` }), '!');
  await page
    .getByText(/^starts on/)
    .first()
    .waitFor();
  await reach(page.getByLabel('I pulled its plugs'));
  await keyboard.press('Space');
  await reach(page.getByLabel("Type the host's name"));
  await keyboard.type(`${host}\n`);
  assert.ok(await button(`${host} is off`).isEnabled(), 'Enter in the field does not confirm');
  await use(button(`${host} is off`));
  await use(page.getByRole('link', { name: 'To the board' }));
  await heading(page, 'All 3 VMs run');
  await use(button('log out'));
  await button('Log in').waitFor();
  assert.deepEqual(faults, []);
});
