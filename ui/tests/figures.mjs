// The report of `./dev bench console`. docs/tasks/console.md describes the method.
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { logIn, middle, open, password, url } from './pages.mjs';

const { CONSOLE_PID, TRIGGER } = process.env;
const PAGES = 100;
const WATCHED_SECONDS = 30;
const TICK_MS = 10;

const median = (all) => all.toSorted((one, other) => one - other)[all.length >> 1];
const spread = (all) => `median ${median(all).toFixed(0)} ms, worst ${Math.max(...all).toFixed(0)} ms`;
const report = (what, text) => console.log(`${what}: ${text} (load ${loadavg()[0].toFixed(1)})`);
const ofServer = (file) => readFileSync(`/proc/${CONSOLE_PID}/${file}`, 'utf8');
const serverMb = (field) => ((new RegExp(`${field}:\\s+(\\d+)`).exec(ofServer('status'))[1] * 1024) / 1e6).toFixed(0);

function serverCpuMs() {
  const [user, system] = ofServer('stat').split(' ').slice(13, 15);
  return (Number(user) + Number(system)) * TICK_MS;
}

/** A function that reads the CPU time of a page's main thread, in milliseconds. */
async function cpuClock(page) {
  const session = await page.context().newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  return async () =>
    (await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration').value * 1000;
}

/** Runs in the page: the time just after the first frame that shows an element. */
function painted(selector) {
  return new Promise((resolve) => {
    const look = () =>
      document.querySelector(selector) ? setTimeout(() => resolve(Date.now())) : requestAnimationFrame(look);
    requestAnimationFrame(look);
  });
}

/** Runs in the page: opens another page of the console, as a link does. */
function visit(address) {
  history.pushState(null, '', address);
  dispatchEvent(new PopStateEvent('popstate'));
}

/** Opens what a page keeps open: its script is loaded, and its event stream is read. */
async function listen(user, signal) {
  const body = JSON.stringify({ user, password });
  const session = await fetch(`${url}/api/v1/log-in`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  });
  await (await fetch(`${url}/assets/app.js`)).arrayBuffer();
  const cookie = session.headers.get('set-cookie').split(';')[0];
  const stream = await fetch(`${url}/api/v1/cluster/live`, { headers: { cookie }, signal });
  assert.equal(stream.status, 200);
  const listener = { bytes: 0 };
  stream.body
    .pipeTo(new WritableStream({ write: (chunk) => void (listener.bytes += chunk.length) }))
    .catch(() => undefined);
  return listener;
}

async function openPages(users) {
  const end = new AbortController();
  const listeners = [];
  for (let at = 0; at < PAGES; at += 1) listeners.push(await listen(users[at % users.length], end.signal));
  await sleep(3000);
  const [cpu, began] = [serverCpuMs(), Date.now()];
  for (let second = 0; second < WATCHED_SECONDS; second += 5) {
    for (const listener of listeners) listener.bytes = 0;
    appendFileSync(TRIGGER, '.');
    await sleep(5000);
    assert.ok(
      listeners.every(({ bytes }) => bytes > 0),
      'all pages are served',
    );
  }
  const percent = ((serverCpuMs() - cpu) / (Date.now() - began)) * 100;
  // The pages of the program's file are shared with all of Hafen's processes, and depend on the build and the kernel.
  const memory = `${serverMb('RssAnon')} MB of its own (heap and stacks), and ${serverMb('RssFile')} MB of shared program code`;
  report(
    `${PAGES} pages of ${users.length} user(s), an event every 5 s`,
    `${percent.toFixed(1)} % of a core, ${memory}`,
  );
  end.abort();
}

report('32 hosts, 1,000 VMs', `${cpus().length} cores of ${cpus()[0].model}`);

test('listing the VMs (goal: 100 ms)', async () => {
  const body = JSON.stringify({ user: 'demo', password });
  const headers = { 'content-type': 'application/json' };
  const session = await fetch(`${url}/api/v1/log-in`, { method: 'POST', headers, body });
  const cookie = session.headers.get('set-cookie').split(';')[0];
  const wall = [];
  for (let round = 0; round <= 15; round += 1) {
    const began = performance.now();
    const { vms } = await (await fetch(`${url}/api/v2/vms`, { headers: { cookie } })).json();
    wall.push(performance.now() - began);
    assert.equal(vms.length, 1000);
  }
  const [first, ...later] = wall;
  report('GET /api/v2/vms', `${spread(later)}; the first ${first.toFixed(0)} ms`);
});

test('open pages (goal: 5 % of a core, 50 MB)', async () => {
  await openPages(['demo']);
  await openPages(['demo', 'ops1', 'ops2', 'ops3']);
  // The server keeps the state of users who have left up to date for another minute.
  await sleep(62_000);
});

test('first page (goal: 2 s)', async () => {
  const [wall, cpu] = [[], []];
  for (let round = 0; round < 5; round += 1) {
    const page = await open();
    await page.request.post(`${url}/api/v1/log-in`, { data: { user: 'demo', password } });
    const clock = await cpuClock(page);
    const began = Date.now();
    await page.goto(`${url}/`, { waitUntil: 'commit' });
    wall.push((await page.evaluate(painted, '.cells [data-name=vm0999]')) - began);
    cpu.push(await clock());
    await page.context().close();
  }
  report('Interactive, with an empty cache', `${spread(wall)}; CPU of the page ${median(cpu).toFixed(0)} ms`);
});

test('events (goal: 200 ms)', async () => {
  const page = await open();
  await logIn(page);
  const clock = await cpuClock(page);
  const [wall, inPage, inServer] = [[], [], []];
  for (let round = 0; round < 15; round += 1) {
    await sleep(1500);
    const [pageCpu, serverCpu, began] = [await clock(), serverCpuMs(), Date.now()];
    appendFileSync(TRIGGER, '.');
    const state = statSync(TRIGGER).size % 2 ? '.hot' : ':not(.hot)';
    wall.push((await page.evaluate(painted, `.cells [data-name=vm0500]${state}`)) - began);
    inPage.push((await clock()) - pageCpu);
    inServer.push(serverCpuMs() - serverCpu);
  }
  report(
    'Event shown',
    `${spread(wall)}; CPU of the server ${median(inServer)} ms, of the page ${median(inPage).toFixed(0)} ms`,
  );
  await page.context().close();
});

test('charts (goal: 300 ms)', async () => {
  const page = await open();
  await logIn(page);
  await page.locator('.load-chart canvas').first().waitFor();
  const drawn = async (address) => {
    const began = Date.now();
    await page.evaluate(visit, address);
    return (await page.evaluate(painted, '.load-chart canvas')) - began;
  };
  for (const [what, address] of [
    ['a VM', '/vm/vm0500'],
    ['a host', '/host/host2'],
    ['the cluster', '/'],
  ]) {
    const wall = [];
    for (let round = 0; round < 7; round += 1) {
      await page.evaluate(visit, '/none');
      await page.locator('.load-chart').first().waitFor({ state: 'detached' });
      await sleep(500);
      wall.push(await drawn(address));
    }
    report(`The page of ${what} with its charts`, spread(wall));
  }
  await page.context().close();
});

test('dragging (goal: 60 frames a second)', async () => {
  const page = await open();
  await logIn(page);
  const clock = await cpuClock(page);
  await page.locator('.big').evaluate((tiles) => tiles.scrollIntoView());
  await page.mouse.move(...(await middle(page.locator('.cells [data-name=vm0000]'))));
  await page.mouse.down();
  const [, y] = await middle(page.locator('[data-host=host9]'));
  await page.mouse.move(280, y);
  await page.locator('.host.may').first().waitFor();
  const cpu = await clock();
  const frames = await page.evaluate(async (clientY) => {
    const times = [];
    for (let frame = 0; frame <= 300; frame += 1) {
      times.push(await new Promise(requestAnimationFrame));
      dispatchEvent(new PointerEvent('pointermove', { clientX: 280 + ((frame * 8) % 960), clientY }));
    }
    return times.slice(1).map((time, at) => time - times[at]);
  }, y);
  const rate = (frames.length * 1000) / frames.reduce((sum, one) => sum + one);
  const cost = ((await clock()) - cpu) / frames.length;
  report(
    'Dragging',
    `${rate.toFixed(1)} frames a second, ${spread(frames)}; CPU of the page ${cost.toFixed(1)} ms a frame`,
  );
});
