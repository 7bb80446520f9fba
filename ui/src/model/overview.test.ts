import { expect, test } from 'vitest';

import type { Protection } from './board';
import { capacitySentence, ticks } from './checks';
import { busiest, fencingTile, hostTile, protectionTile, storageTile, vmTile, whatIf } from './overview';
import { actionOf, affected, incidentOf, problemCount } from './problems';
import type { Host, Machine, Problem, View } from './types';

const host = (id: number, state = 'online'): Host => ({ id, condition: 'good', state, reason: '', coordinates: false });
const vm = (hosts: string[], more: Partial<Machine> = {}): Machine => ({
  condition: 'good',
  state: 'running',
  reason: '',
  hosts,
  live_migration: true,
  ...more,
});
const problem = (more: Partial<Problem>) =>
  ({ kind: 'host-lost', condition: 'wrong', holds_up: [], ...more }) as Problem;

function view(more: Partial<View> = {}): View {
  return {
    about: { cluster: 'harbour', host: 'host1', quorate: true, version: '0.1.0' },
    hosts: { host1: host(1), host2: host(2), host3: host(3, 'unclean') },
    machines: {
      web: vm(['host1', 'host2'], { condition: 'busy', state: 'migrating' }),
      db: vm(['host3'], { condition: 'wrong', state: 'unknown' }),
      mail: vm([], { condition: 'wrong', state: 'failed' }),
      old: vm([], { condition: 'idle', state: 'stopped' }),
    },
    resources: {},
    problems: [],
    past: [],
    ...more,
  };
}

function forecast(target: string | null, seconds: number | null = 40): Protection {
  const vms = [
    { name: 'web', target, seconds, is_measured: true, reason: target ? null : 'a rule keeps it off host2' },
  ];
  return { hosts: [{ host: 'host1', reserved_mib: 0, vms }] } as Protection;
}

test('a VM on a lost host is unknown and not down, and a migrating one is running', () => {
  expect(vmTile(view())).toMatchObject({ value: '1 running', detail: '1 down, 1 unknown, 1 stopped', tone: 'bad' });
  const lost = problem({ host: 'host3', holds_up: ['db'], since_ms: 0 });
  expect(affected(view(), lost, undefined, 90_000)).toEqual([
    { name: 'db', text: 'unknown for 1 min 30 s', tone: 'warning' },
  ]);
  const failed = problem({ kind: 'failure', resource: 'mail', holds_up: ['mail'], since_ms: 0 });
  expect(affected(view(), failed, undefined, 5_000)).toEqual([{ name: 'mail', text: 'down for 5 s', tone: 'bad' }]);
});

test('without quorum, other hosts are unreachable and the protection is unknown', () => {
  const isolated = view({ hosts: { host1: host(1), host2: host(2, 'offline') } });
  isolated.about.quorate = false;
  expect(hostTile(isolated)).toMatchObject({ value: '1 of 2 online', detail: 'No quorum; 1 unreachable', tone: 'bad' });
  expect(protectionTile(isolated, forecast('host2')).value).toBe('Unknown');
});

test('protection is promised only if every VM has a target and nothing is in the way', () => {
  expect(protectionTile(view(), forecast('host2')).detail).toBe('Survives 1 host failure; VMs restart in about 40 s');
  expect(protectionTile(view(), forecast('host2', null)).detail).toBe('Survives 1 host failure');
  expect(protectionTile(view(), forecast(null)).detail).toBe('If host1 fails, web cannot restart');
  const problems = [problem({ kind: 'not-protected' })] as View['problems'];
  expect(protectionTile(view({ problems }), forecast('host2')).value).toBe('Not protected');
  expect(whatIf(forecast('host2'), 'host1').text).toBe('If host1 fails, web restarts on host2 in about 40 s.');
  expect(whatIf(forecast(null), 'host1').text).toBe('If host1 fails, web cannot restart (a rule keeps it off host2).');
});

test('the tiles for fencing and storage show the weakest part', () => {
  const fencing = { is_enabled: true, covered: 3, failed_devices: [], last_fenced_ms: 0 };
  expect(fencingTile(view({ fencing }), 2 * 86_400_000)).toMatchObject({
    value: '3 of 3 hosts',
    detail: 'Last used 2 d ago',
  });
  expect(fencingTile(view({ fencing: { ...fencing, covered: 0, failed_devices: ['pdu'] } }), 0).tone).toBe('bad');
  const pool = (name: string, free: number | null) => ({
    name,
    size_mib: 1000,
    free_mib: free,
    warn_percent: 90,
    is_replicated: false,
  });
  const tile = storageTile(view({ pools: [pool('a', 500), pool('b', 50), pool('c', null)] }));
  expect(tile).toMatchObject({ value: '95 % used', detail: 'Fullest pool b, 50 MiB free', tone: 'warning' });
  expect(storageTile(view({ pools: [pool('c', null)] })).detail).toBe('Space not measured');
});

test('the five busiest VMs are listed, and none without a figure', () => {
  const loads = [5, 90, null, 20, 20, 1, 60].map(
    (load, at) => [`vm${at}`, vm(['host1'], { cpu_percent: load })] as const,
  );
  const found = busiest(view({ machines: Object.fromEntries(loads) }));
  expect(found.map(([name]) => name)).toEqual(['vm1', 'vm6', 'vm3', 'vm4', 'vm0']);
});

test('acknowledged warnings and work in progress are not counted', () => {
  const warning = problem({ condition: 'warn' });
  const count = (...problems: Problem[]) => problemCount(view({ problems: problems as View['problems'] }));
  expect(count(warning, problem({}))).toEqual({ count: 2, tone: 'bad' });
  expect(count(warning)).toEqual({ count: 1, tone: 'warning' });
  const acknowledged = { ...warning, acknowledged: { user: 'ann', at_ms: 1 } };
  expect(count(acknowledged, problem({ condition: 'busy' }))).toEqual({ count: 0, tone: 'good' });
});

test('a recovered failure names its VMs with their downtime, from its own incident', () => {
  const fenced = problem({ kind: 'fenced', host: 'host2', since_ms: 1_001_000 });
  const incident = (id: string, began: number) =>
    ({
      id,
      hosts: ['host2'],
      began_ms: began,
      ended_ms: began + 20_000,
      vms: [{ name: 'web', down_ms: 12_000, to: 'host1' }],
    }) as Parameters<typeof incidentOf>[1][number];
  const found = incidentOf(fenced, [incident('later', 2_000_000), incident('own', 1_000_000), incident('earlier', 0)]);
  expect(found?.id).toBe('own');
  expect(affected(view(), fenced, found, 0)).toEqual([
    { name: 'web', text: 'restarted on host1 after 12 s', tone: 'good' },
  ]);
});

test('each row has one action', () => {
  const label = (more: Partial<Problem>) => actionOf(problem(more))?.label;
  expect(label({ host: 'host3', asks_about: 'host3' })).toBe('Is host3 off?');
  expect(label({ kind: 'failure', holds_up: ['db'], proposal: { change: 'clean-up', resource: 'db' } })).toBe('Retry…');
  expect(label({ kind: 'paused', condition: 'warn', resource: 'db' })).toBe('Resume…');
  expect(label({ kind: 'fenced', host: 'host2' })).toBe('Open host2');
});

test('the checks have a round scale, and name the hosts that must not fail', () => {
  expect([0, 800, 61_000].map(ticks)).toEqual([
    [0, 1],
    [0, 1],
    [0, 30, 60, 90],
  ]);
  const shortfalls = ['host1', 'host2'].map((lost) => ({ lost: [lost], stranded: ['vm1'], overloaded: [] }));
  expect(capacitySentence({ hosts_lost: 1, shortfalls, findings: [] })).toBe(
    'If host1 or host2 fails, vm1 cannot restart.',
  );
  expect(capacitySentence({ hosts_lost: 1, shortfalls: [], findings: [] })).toBe(
    'All VMs fit after the failure of one host.',
  );
});
