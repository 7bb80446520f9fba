import { expect, test } from 'vitest';

import { hasErrors, interrupted, outcomeTone, place, summary } from './outcome';
import type { Line, Outcome } from './types';

const line = (kind: Line['kind'], subject: string, more: Partial<Line> = {}): Line => ({
  kind,
  subject,
  is_blocked: false,
  ...more,
});
const outcome = (stopped: number, ...lines: Line[]): Outcome => ({
  changes: [],
  lines,
  errors: [],
  interrupts: stopped > 0,
  has_old_names: false,
  stopped,
  version: '0.7.0',
  seen: '',
});

test('the summary names the harm, and a real stop does not look like no downtime', () => {
  const standby = outcome(2, line('nowhere', 'build'), line('stays', 'git'), line('restarts', 'mail'));
  expect(summary(standby)).toBe(
    'build will stop, with no host left to run on. git cannot be moved. mail will be restarted.',
  );
  expect(interrupted(standby)).toEqual(['build', 'mail']);
  const shown = (one: Outcome) => [summary(one), outcomeTone(one)];
  expect(shown(outcome(0, line('stays', 'git'), line('moves-live', 'wiki')))).toEqual(['git cannot be moved.', 'bad']);
  expect(shown(outcome(1, line('stops', 'vm3')))).toEqual(['vm3 will be stopped.', 'warning']);
  expect(shown(outcome(0, line('left-alone', 'vm3')))).toEqual(['vm3 will not be protected.', 'warning']);
  expect(shown(outcome(0, line('warning', '')))).toEqual(['No downtime. 1 warning.', 'warning']);
  expect(shown({ ...outcome(0), errors: ['too large'] })).toEqual(['1 error.', 'bad']);
  const live = outcome(0, line('moves-live', 'wiki'));
  expect([...shown(live), outcomeTone(live, true)]).toEqual(['No downtime.', 'good', 'warning']);
});

test('each is described with its way', () => {
  const way = { from: 'host1', to: 'host2' };
  expect(place(line('moves-live', 'wiki', way))).toBe('from host1 to host2');
  expect(place(line('restarts', 'mail', way))).toBe('from host1 to host2, with downtime');
  expect(place(line('restarts', 'mail', { ...way, to: 'host1' }))).toBe('on host1');
  expect(place(line('warning', '', { reason: 'no host is left' }))).toBe('no host is left');
  expect(place(line('nowhere', 'build', { from: 'host1', reason: 'host2: memory' }))).toBe('on host1 (host2: memory)');
});

test('a preview has errors if it is refused or lists some', () => {
  expect(hasErrors({ error: '', value: undefined })).toBe(false);
  expect(hasErrors({ error: '', value: { errors: [] } })).toBe(false);
  expect(hasErrors({ error: '', value: { errors: ['vm1 has no agent'] } })).toBe(true);
  expect(hasErrors({ error: 'text:1:1: unknown statement', value: undefined })).toBe(true);
});
