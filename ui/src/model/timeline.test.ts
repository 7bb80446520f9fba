import { expect, test } from 'vitest';

import { lanes, layers, scale } from './timeline';
import type { Happening } from './types';

const event = (seconds: number, kind: string, host: string, resource?: string, operation?: string) =>
  ({ wall_ms: seconds * 1000, kind, about_host: host, resource, operation, has_failed: false }) as Happening;

test('a machine is down from the fencing of its host until it starts, and not during a live migration', () => {
  const events = [
    event(1, 'result', 'a', 'vm', 'migrate_to'),
    event(2, 'result', 'b', 'vm', 'migrate_from'),
    event(3, 'result', 'a', 'vm', 'stop'),
    event(4, 'host-lost', 'b'),
    event(5, 'fence-result', 'b'),
    event(6, 'result', 'a', 'vm', 'start'),
  ];
  const actual = lanes(events, 0, 9000).map(({ name, stretches }) => [
    name,
    ...stretches.map((one) => `${one.from / 1000} ${one.state} ${one.word}`),
  ]);
  expect(actual).toEqual([
    ['b', '0 runs ', '4 unknown lost', '5 off fenced'],
    ['vm', '0 runs a', '2 runs b', '4 unknown may still run on b', '5 down lost with b', '6 runs a'],
  ]);
  expect(lanes(events, 7000, 9000)).toEqual([]);
});

test('a machine that is older than the log was on the host whose loss starts it', () => {
  const events = [
    { ...event(4, 'host-lost', 'b'), number: 1, story: 1 },
    { ...event(6, 'result', 'a', 'vm', 'start'), number: 2, story: 1 },
  ];
  expect(lanes(events, 0, 9000)[1]?.stretches.map(({ word }) => word)).toEqual(['b', 'may still run on b', 'a']);
});

test('a resource may still run until each of its lost hosts is fenced', () => {
  const events = [
    event(1, 'result', 'a', 'clone', 'start'),
    event(2, 'result', 'b', 'clone', 'start'),
    event(3, 'host-lost', 'a'),
    event(4, 'host-lost', 'b'),
    event(5, 'fence-result', 'a'),
    { ...event(6, 'fence-result', 'b'), has_failed: true },
  ];
  const last = (all: Happening[]) => lanes(all, 0, 9000).at(-1)?.stretches.at(-1);
  expect(last(events)).toMatchObject({ state: 'unknown', word: 'may still run on b' });
  expect(last([...events, event(7, 'fence-result', 'b')])).toMatchObject({ state: 'down', from: 7000 });
});

test('two minutes in a night take most of the width', () => {
  const night = 8 * 3_600_000;
  const { at, folds } = scale([0, ...Array.from({ length: 13 }, (_, at) => night + at * 10_000), 2 * night]);
  expect(folds).toHaveLength(2);
  expect(at(night + 120_000) - at(night)).toBeGreaterThan(75);
  expect([at(0), Math.round(at(2 * night))]).toEqual([0, 100]);
});

test('a step is drawn below all that it waits for, without implied edges', () => {
  const step = (id: number, ...after: number[]) => ({ id, after, task: 'start', subject: '' });
  expect(layers([step(1, 2, 3), step(2, 3), step(3), step(4, 3, 99)])).toEqual([
    [step(3)],
    [step(2, 3), step(4, 3)],
    [step(1, 2)],
  ]);
});
