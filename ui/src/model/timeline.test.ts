import { expect, test } from 'vitest';

import { bars, layers, scale, ticks, type Lane } from './timeline';

test('a VM on a lost host is unknown until the fencing, and its bars end with the period', () => {
  const lane: Lane = {
    name: 'web',
    is_host: false,
    stretches: [
      { from_ms: 0, state: 'running', hosts: ['host2'] },
      { from_ms: 40, state: 'unknown', hosts: ['host2'] },
      { from_ms: 50, state: 'down', hosts: ['host2'] },
      { from_ms: 60, state: 'running', hosts: ['host1'] },
    ],
  };
  expect(bars(lane, 45, 70).map(({ from, to, label, text }) => [from, to, label, text])).toEqual([
    [45, 50, 'unknown', 'may still be running on host2'],
    [50, 60, 'down', 'down'],
    [60, 70, 'host1', 'running on host1'],
  ]);
});

test('only the last stop of a deleted VM says that it is deleted', () => {
  const states = ['stopped', 'running', 'stopped'] as const;
  const stretches = states.map((state, at) => ({ from_ms: at, state, hosts: ['host1'] }));
  const labels = (exists: boolean) =>
    bars({ name: 'web', is_host: false, stretches }, 0, 9, exists).map(({ label }) => label);
  expect(labels(true)).toEqual(['stopped', 'host1', 'stopped']);
  expect(labels(false)).toEqual(['stopped', 'host1', 'stopped, since deleted']);
});

const NIGHT = 8 * 3_600_000;

test('an outage without events is not compressed, and takes most of the width', () => {
  const outage = { from: NIGHT, to: NIGHT + 150_000 };
  const { at, folds } = scale([0, outage.from, outage.to, 2 * NIGHT], [outage]);
  expect(folds).toEqual([
    [0, NIGHT],
    [outage.to, 2 * NIGHT],
  ]);
  expect([0, outage.from, outage.to, 2 * NIGHT].map((ms) => Math.round(at(ms)))).toEqual([0, 10, 90, 100]);
});

test('a period with only idle time, or with none, fills the width', () => {
  expect([0, NIGHT, 2 * NIGHT].map(scale([0, NIGHT, 2 * NIGHT], []).at)).toEqual([0, 50, 100]);
  expect([0, 1000, 4000].map(scale([0, 1000, 4000], []).at)).toEqual([0, 25, 100]);
  expect(scale([5], []).at(5)).toBe(0);
});

test('labels do not overlap, and the beginning of an outage gets one first', () => {
  expect(ticks([33, 0, 30, 60, 75, 100], (ms) => ms, 20)).toEqual([0, 33, 60, 100]);
});

test('a step is drawn below all that it waits for, without implied edges', () => {
  const step = (id: number, ...after: number[]) => ({ id, after, task: 'start', subject: '' });
  expect(layers([step(1, 2, 3), step(2, 3), step(3), step(4, 3, 99)])).toEqual([
    [step(3)],
    [step(2, 3), step(4, 3)],
    [step(1, 2)],
  ]);
});
