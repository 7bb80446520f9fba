import { expect, test } from 'vitest';

import { targetOfSeveral } from './targets';
import { branches, ROWS_MAXIMUM } from './tree';
import type { View } from './types';

const STATES = [
  ['online', 'good'],
  ['standby', 'idle'],
  ['maintenance', 'warn'],
  ['unclean', 'wrong'],
];
const hosts = Object.fromEntries(STATES.map(([state, condition], id) => [`host${id + 1}`, { id, state, condition }]));
const vm = (host: string, more = {}) => ({ hosts: [host], condition: 'good', state: 'running', ...more });
const viewOf = (machines: object, quorate = true) => ({ about: { quorate }, hosts, machines }) as unknown as View;

test('hosts are marked, and a VM on a lost host is unknown', () => {
  const machines = { web: vm('host1'), db: vm('host4', { condition: 'wrong', next_host: 'host1' }) };
  const all = branches(viewOf(machines), '', new Map(), '');
  expect(all.map(({ note }) => note)).toEqual(['', 'standby', 'HA paused', 'not responding']);
  expect(all.flatMap(({ leaves }) => leaves.map(({ name, note }) => [name, note]))).toEqual([
    ['web', ''],
    ['db', 'unknown'],
  ]);
  expect(branches(viewOf(machines, false), '', new Map(), '')[3]?.note).toBe('unknown');
});

test('of 1,000 VMs, only those of the current host or of a filter are drawn', () => {
  const view = viewOf(
    Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [`vm${at}`, vm(at < 30 ? 'host1' : 'host3')])),
  );
  const drawn = (filter: string, current = '', toggled = new Map<string, boolean>()) =>
    branches(view, filter, toggled, current).flatMap(({ leaves }) => leaves).length;
  expect([drawn(''), drawn('', 'vm7'), drawn('', 'vm7', new Map([['host1', false]]))]).toEqual([0, 30, 0]);
  expect([drawn('VM999'), drawn('host1'), drawn('vm')]).toEqual([1, 30, ROWS_MAXIMUM]);
  expect(branches(view, 'vm', new Map(), '').reduce((sum, { omitted }) => sum + omitted, 0)).toBe(1000 - ROWS_MAXIMUM);
});

test('a host that takes only some of several VMs names the others', () => {
  const target = targetOfSeveral({
    host: 'host2',
    here: [],
    fit: ['web'],
    stay: [{ resource: 'db', why: ['Too large.'] }],
  });
  expect([target.answer.text, target.fit, target.reasons]).toEqual(['Eligible for 1 of 2', ['web'], 'db: Too large.']);
});
