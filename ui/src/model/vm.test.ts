import { expect, test } from 'vitest';

import type { Machine, Schemas, View } from './types';
import { awaitsRestart, percentText, protectionOf, vmState } from './vm';

function cluster(vm: Partial<Machine>, host3 = 'online', quorate = true): View {
  return {
    about: { host: 'host1', quorate },
    hosts: { host1: { state: 'online' }, host2: { state: 'online' }, host3: { state: host3 } },
    machines: { web: { state: 'running', condition: 'good', hosts: ['host3'], reason: '', ...vm } },
  } as unknown as View;
}

const MANAGED = { is_managed: true, should_run: true };

function verdict(view: View, found = {}, details = MANAGED) {
  const vms = [{ name: 'web', target: 'host2', seconds: 40, reason: null, ...found }];
  return protectionOf(view, 'web', details, { hosts: [{ host: 'host3', vms }] } as unknown as Schemas['Protection']);
}

test('a protected VM names its target and time', () => {
  const text = 'If host3 fails, web restarts on host2 in about 40 s.';
  expect(verdict(cluster({}))).toEqual({ tone: 'good', title: 'Protected', text });
  expect(verdict(cluster({}), { seconds: null })?.text).toBe('If host3 fails, web restarts on host2.');
  expect(protectionOf(cluster({}), 'web', MANAGED, null)).toBeNull();
});

test('a VM without its storage is neither running nor protected', () => {
  const problems = [{ holds_up: ['web'], sentences: ['No other host is better off.'] }];
  const view = { ...cluster({ condition: 'wrong', impairment: 'no storage' }), problems } as unknown as View;
  expect(Object.values(view.machines).map((vm) => vmState(view, vm).text)).toEqual(['No storage']);
  expect(verdict(view)).toMatchObject({ tone: 'bad', title: 'No storage', reason: 'No other host is better off.' });
});

test('an old forecast never makes a VM protected', () => {
  const titles = [
    verdict(cluster({}), { target: null, reason: 'no host has room' }),
    verdict(cluster({}), {}, { ...MANAGED, is_managed: false }),
    verdict(cluster({ in_maintenance: true })),
    verdict(cluster({}, 'maintenance')),
    verdict(cluster({}, 'online', false)),
  ].map((one) => one?.title);
  expect(new Set(titles)).toEqual(new Set(['Not protected']));
  expect(verdict(cluster({ state: 'stopped', condition: 'idle', hosts: [] }))).toMatchObject({
    tone: 'neutral',
    title: 'Stopped',
  });
  expect(verdict(cluster({ state: 'failed', condition: 'wrong', hosts: [] }))?.title).toBe('Not running');
  expect(verdict(cluster({ hosts: ['host1'] }))?.text).toContain('no forecast');
});

test('a VM on a lost host names that host as the one to confirm off', () => {
  const lost = cluster({ state: 'unknown', condition: 'wrong', next_host: 'host2' }, 'unclean');
  expect(verdict(lost)).toMatchObject({
    text: 'web may still be running on host3. Once host3 is confirmed off, it restarts on host2.',
    awaited: ['host3'],
  });
});

test('what is unknown is never called down or stopped', () => {
  for (const view of [
    cluster({ state: 'unknown', condition: 'wrong' }, 'unclean'),
    cluster({ state: 'running', condition: 'wrong' }, 'unclean'),
    cluster({ state: 'unknown', condition: 'idle', hosts: [] }, 'offline', false),
  ]) {
    expect(vmState(view, view.machines['web'] as Machine).text).toBe('Unknown');
    expect(verdict(view, {}, { ...MANAGED, should_run: false })?.text).toContain('may still be running');
  }
});

test('an availability with any downtime is below 100 %', () => {
  expect([100, 99.9999, 99.99, 0].map(percentText)).toEqual(['100 %', '99.99 %', '99.99 %', '0.00 %']);
});

test('a resized VM needs a restart until it has restarted, or its host has had time to report', () => {
  const awaits = (state: string, sinceMs: number, nowMs: number) =>
    awaitsRestart(
      { task: 't', atMs: 10, sinceMs: 1 },
      state,
      { hosts: ['host1'], since_ms: sinceMs } as Machine,
      nowMs,
    );
  expect(awaits('succeeded', 1, 45_000)).toBe(true);
  expect(awaits('failed', 1, 20)).toBe(false);
  expect(awaits('succeeded', 15, 20)).toBe(false);
  expect(awaits('succeeded', 1, 90_000)).toBe(false);
});
