import { expect, test } from 'vitest';

import { hasErrors, inLine, interrupted, isSafe, place, summary } from './outcome';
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

test('who cannot leave is named first', () => {
  const standby = outcome(2, line('nowhere', 'build'), line('stays', 'git'), line('restarts', 'mail'));
  expect(summary(standby)).toBe('build would not run any more. git cannot leave. 2 that run are interrupted.');
  expect(interrupted(standby)).toEqual(['build', 'mail']);
  const stuck = outcome(0, line('stays', 'git'), line('moves-live', 'wiki'));
  expect([summary(stuck), isSafe(stuck)]).toEqual(['git cannot leave.', false]);
  const live = outcome(0, line('moves-live', 'wiki'));
  expect([summary(live), isSafe(live)]).toEqual(['Nothing that runs is interrupted.', true]);
});

test('the tray tells it in a line', () => {
  const changes = [{ words: 'Clean up the failures of wiki', command: null }];
  const text = inLine({ ...outcome(0, line('starts', 'wiki', { to: 'host2' })), changes });
  expect(text).toBe('Clean up the failures of wiki. wiki starts on host2. Nothing is interrupted.');
  const restart = { ...outcome(1, line('restarts', 'wiki')), changes: [{ words: 'Restart wiki', command: null }] };
  expect(inLine(restart)).toBe('Restart wiki. One that runs is interrupted.');
});

test('each is described with its way', () => {
  const way = { from: 'host1', to: 'host2' };
  expect(place(line('moves-live', 'wiki', way))).toBe('from host1 to host2');
  expect(place(line('restarts', 'mail', way))).toBe('from host1 to host2, stopped meanwhile');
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
