import { expect, test } from 'vitest';

import { columns, filtered, headline, isLarge, onNoHost } from './board';
import { isDown, machineState } from './marks';
import { bringUpToDate, isKnown, situation } from './view';
import type { Host, Machine, View } from './types';

const host = (id: number, state = 'online'): Host => ({
  id,
  condition: state === 'online' ? 'good' : 'wrong',
  state,
  reason: '',
  coordinates: id === 1,
  memory_mib: 4096,
});

const machine = (hosts: string[], more: Partial<Machine> = {}): Machine => ({
  condition: 'good',
  state: 'running',
  reason: '',
  hosts,
  live_migration: true,
  memory_mib: 1024,
  ...more,
});

function view(machines: Record<string, Machine>): View {
  return {
    about: { cluster: 'harbour', host: 'host1', quorate: true, version: '0.1.0' },
    hosts: { host10: host(10), host2: host(2, 'unclean'), host1: host(1) },
    machines,
    resources: {},
    problems: [],
    past: [],
  };
}

test('hosts keep their order, and what is lost stays where it was', () => {
  const down = machine(['host2'], { condition: 'wrong', next_host: 'host10' });
  const found = columns(
    view({ build: down, wiki: machine(['host1']), mail: machine(['host1'], { memory_mib: 2048 }) }),
    [],
  );
  expect(found.map((one) => one.name)).toEqual(['host1', 'host2', 'host10']);
  const [first, lost, last] = found;
  expect(first?.rows.map((row) => row.name)).toEqual(['mail', 'wiki']);
  expect(first?.freeMib).toBe(1024);
  expect(lost?.isLost).toBe(true);
  expect(lost?.rows[0]?.shown).toEqual({ mark: 'wait', word: 'may still run, will start on host10', mayRun: true });
  expect(last?.coming).toMatchObject([{ name: 'build', isPlanned: false }]);
});

test('a move that is not applied yet is shown at both hosts', () => {
  const found = columns(view({ wiki: machine(['host1']) }), [{ change: 'move', resource: 'wiki', host: 'host10' }]);
  expect(found[0]?.rows[0]?.planned).toBe('host10');
  expect(found[2]?.coming).toMatchObject([{ name: 'wiki', isPlanned: true, why: 'not applied' }]);
});

test('what is on no host has a column of its own', () => {
  const all = view({
    old: machine([], { condition: 'idle', state: 'stopped' }),
    gone: machine([], { condition: 'wrong' }),
  });
  expect(onNoHost(all).map((row) => row.shown.word)).toEqual(['down, will not start', 'stopped']);
});

test('a filter finds names, hosts and states', () => {
  const rows = columns(
    view({ web1: machine(['host1']), web2: machine(['host10']), db: machine(['host1']) }),
    [],
  ).flatMap((one) => one.rows);
  expect([...filtered(rows, 'WEB host1')]).toEqual(['web1', 'web2']);
  expect([...filtered(rows, 'host10')]).toEqual(['web2']);
  expect(filtered(rows, '  ').size).toBe(0);
});

test('a change replaces only what differs', () => {
  const all = view({ wiki: machine(['host1']), mail: machine(['host1']) });
  const kept = all.machines['mail'];
  bringUpToDate(all, { machines: { wiki: null, git: machine(['host10']) }, about: { ...all.about, version: '0.2.0' } });
  expect(Object.keys(all.machines)).toEqual(['mail', 'git']);
  expect(all.machines['mail']).toBe(kept);
  expect(all.about.version).toBe('0.2.0');
});

test('many machines are shown as dots', () => {
  expect(isLarge(view({}))).toBe(false);
  const many = Object.fromEntries(Array.from({ length: 81 }, (_, at) => [`vm${at}`, machine(['host1'])]));
  expect(isLarge(view(many))).toBe(true);
});

test('nobody calls a machine down that they cannot see', () => {
  const shown = (more: Partial<Machine>) => machineState(machine(['host2'], more), new Set(['host2']));
  expect(isDown(shown({ condition: 'wrong', state: 'unknown' }))).toBe(false);
  expect(isDown(shown({ condition: 'wrong', state: 'failed' }))).toBe(true);
});

test('instances of a clone have its name', () => {
  const resources = { 'ping:0': {} } as unknown as View['resources'];
  const known = (word: string) => isKnown({ ...view({ wiki: machine([]) }), resources }, word);
  expect(['wiki', 'host1', 'ping', 'ping:0', 'pong'].map(known)).toEqual([true, true, true, true, false]);
});

test('a machine that restarts keeps its place', () => {
  const all = view({ wiki: machine(['host1']) });
  const listed = () => [columns(all, [])[0]?.rows.map((row) => row.shown.word), onNoHost(all).length];
  bringUpToDate(all, { machines: { wiki: machine([], { condition: 'busy', state: 'restarting' }) } });
  expect(listed()).toEqual([['restarts'], 0]);
  const stopped = machine([], { condition: 'wrong', state: 'stopped' });
  bringUpToDate(all, { machines: { wiki: stopped }, about: { ...all.about, waiting_for: 'a plan' } });
  expect(listed()).toEqual([['down'], 0]);
  bringUpToDate(all, { about: { ...all.about, waiting_for: null } });
  expect(listed()).toEqual([[], 1]);
});

test('a preview is out of date after a move, but not after new load figures', () => {
  const before = situation(view({ wiki: machine(['host1']) }));
  expect(situation(view({ wiki: machine(['host1'], { cpu_percent: 90 }) }))).toBe(before);
  expect(situation(view({ wiki: machine(['host10']) }))).not.toBe(before);
});

test('the headline counts machines that are stopped on purpose', () => {
  const old = machine([], { condition: 'idle' });
  expect(headline(view({ old }))).toBe('All VMs are stopped');
  const two = view({ old, wiki: machine(['host1']) });
  two.about.headline = 'The VM runs';
  two.about.partial_headline = '1 VM runs';
  expect(headline(two)).toBe('1 VM runs, 1 is stopped');
});

test('the headline does not count a resource as down that may still run on a lost host', () => {
  const one = view({});
  const wrong = { kind: 'primitive', condition: 'wrong', agent: '', depth: 0, place: 0 } as const;
  one.about.headline = 'The VM runs';
  one.resources = { ip: { ...wrong, state: 'Started', hosts: ['host2'] } };
  expect(headline(one)).toBe('The VM runs');
  one.resources.web = { ...wrong, state: 'Stopped', hosts: [] };
  expect(headline(one)).toBe('The VM runs; 1 other resource is down');
});
