import { expect, test } from 'vitest';

import { advanced, begun, STABLE_MS, type Run } from './run';
import { merged, progressText } from './task';
import type { Line, TaskView, View } from './types';

const line = (kind: Line['kind'], from: string | null, to: string | null): Line => ({
  kind,
  subject: 'web',
  from,
  to,
  is_blocked: false,
});
const CONDITIONS: Record<string, string> = { running: 'good', stopped: 'idle', failed: 'wrong', unknown: 'wrong' };

function view(state: string, hosts: string[], about = {}, hostState = 'standby'): View {
  return {
    about: { version: '0.10.0', waiting_for: null, ...about },
    hosts: { host1: { state: hostState } },
    machines: { web: { state, hosts, condition: CONDITIONS[state] ?? 'busy', reason: 'no disk' } },
    resources: {},
  } as unknown as View;
}

const BUSY = { waiting_for: 'the plan' };
const run = (more: Partial<Run>) => begun(1, 'Title', 0, { version: '0.10.0', ...more });
/** Returns the run after the first observation, and after the same one has lasted. */
function observed(from: Run, seen: View, task?: Partial<TaskView>): [Run, Run] {
  const first = advanced(from, seen, () => task as TaskView | undefined, 0);
  return [first, advanced(first, seen, () => task as TaskView | undefined, STABLE_MS)];
}
const states = (...given: Parameters<typeof observed>) => observed(...given).map(({ state }) => state);

test('a start is completed only when the VM runs, and has failed when the cluster gives up', () => {
  const start = run({ lines: [line('starts', null, 'host2')] });
  expect(states(start, view('stopped', [], { version: '0.9.0' }))).toEqual(['running', 'running']);
  expect(states(start, view('starting', ['host2'], BUSY))).toEqual(['running', 'running']);
  expect(states(start, view('running', ['host2'], BUSY))).toEqual(['running', 'succeeded']);
  expect(observed(start, view('running', ['host3']))[0]).toMatchObject({
    state: 'succeeded',
    steps: [{ text: 'is running on host3' }],
  });
  const [early, late] = observed(start, view('failed', []));
  expect([early.state, late.state, late.steps[0]?.text]).toEqual(['running', 'failed', 'has failed (no disk)']);
});

test('a VM that is still on its old host has not moved, and an unknown one has not stopped', () => {
  expect(states(run({ lines: [line('moves-live', 'host1', 'host2')] }), view('running', ['host1']))[1]).toBe('failed');
  const stop = run({ lines: [line('stops', 'host1', null)] });
  expect(states(stop, view('unknown', [], BUSY))).toEqual(['running', 'running']);
  expect(states(stop, view('stopped', []))[0]).toBe('succeeded');
});

test('a restart in place is not done before the cluster has settled', () => {
  const restart = run({ lines: [line('restarts', 'host1', 'host1')] });
  expect(states(restart, view('running', ['host1'], BUSY))).toEqual(['running', 'running']);
  expect(states(restart, view('running', ['host1']))[0]).toBe('succeeded');
});

test('a host in standby is empty only if nothing is left on it, and it responds', () => {
  const text = (seen: View) =>
    observed(run({ emptied: ['host1'] }), seen)[1].steps.map((step) => [step.text, step.isDone]);
  expect(text(view('running', ['host1']))).toEqual([['still runs web', false]]);
  expect(text(view('running', ['host2']))).toEqual([['is empty', true]]);
  expect(text(view('running', ['host2'], {}, 'unclean'))).toEqual([['is not responding', false]]);
});

test('tasks decide the outcome, and so does an error of a part', () => {
  const [withTask, calm] = [run({ tasks: ['a'] }), view('running', ['host1'])];
  expect(states(withTask, calm)[1]).toBe('running');
  expect(states(withTask, calm, { state: 'halted', is_ended: false })[0]).toBe('halted');
  for (const state of ['succeeded', 'failed', 'cancelled'])
    expect(states(withTask, calm, { state, is_ended: true })[0]).toBe(state);
  expect(states(run({ error: 'refused' }), calm)[0]).toBe('failed');
  const [first, later] = observed(withTask, calm);
  expect(later).toBe(first);
});

test('progress has its share, its rate and the time left', () => {
  const progress = {
    step: 'Copying memory',
    target: 'host3',
    done: 62,
    total: 100,
    is_bytes: true,
    rate_per_second: 90 << 20,
    seconds_left: 75,
  };
  const task = { state: 'running', progress } as TaskView;
  expect(progressText(task)).toBe('Copying memory (host3) · 62 % · 90 MiB/s · 1 min 15 s left');
  expect(progressText({ ...task, progress: { step: 'Stopping', done: 1, total: 3, is_bytes: false } })).toBe(
    'Stopping · 1 of 3',
  );
  expect(progressText({ ...task, state: 'halted', message: 'host3 is gone' })).toBe('host3 is gone');
});

test('an update replaces the tasks that have changed, and drops those that are not listed', () => {
  const task = (id: string, state: string) => ({ id, state }) as TaskView;
  const known = [task('b', 'running'), task('a', 'failed'), task('z', 'failed')];
  const changed = [task('c', 'queued'), task('b', 'succeeded')];
  expect(merged(known, { ids: ['c', 'b', 'a'], changed })).toEqual([...changed, known[1]]);
});
