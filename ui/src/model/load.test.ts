import { expect, test } from 'vitest';

import { band, charts, description, figure, flags, isEmpty, isolated, isYoung, period, table } from './load';
import { ticks, times, TOPICS, warnings, type Chart, type Load, type Values } from './load';

const FROM = 1_800_000_000_000;
const curve = (average: Values = [], maximum = average) => ({ average, maximum, present: average.at(-1) ?? null });

function load(cpu: Values, more: Partial<Load> = {}): Load {
  return {
    from_ms: FROM,
    step_ms: 10_000,
    since_ms: FROM,
    now_ms: FROM + (cpu.length - 1) * 10_000,
    cpu_percent: curve(cpu),
    memory_bytes: curve(),
    memory_total_bytes: curve(),
    disk_read: curve(),
    disk_written: curve(),
    network_received: curve(),
    network_sent: curve(),
    hosts: [],
    silent: [],
    unsupported: [],
    not_storing: [],
    ...more,
  };
}

const chart = (all: Load, topic: Chart['topic'] = 'cpu') => charts(all, 'host', [topic])[0] as Chart;

test('a gap is neither zero nor part of an average', () => {
  const gappy = load([null, 10, null, null, 0, 20]);
  expect(description(chart(gappy))).toBe('CPU chart. Used: average 10 %, peak 20 %. 1 gap without data.');
  const cells = table(gappy, [chart(gappy)]).flatMap((row) => row.cells);
  expect(cells).toEqual(['20 %', '0 %', 'no data', 'no data', '10 %', 'no data']);
  expect(isolated([null, 10, null, null, 0, 20, null, 0])).toEqual([1, 7]);
  expect(charts(gappy, 'vm', TOPICS).map(isEmpty)).toEqual([false, true, true, true]);
  expect(charts(gappy, 'cluster', TOPICS).map((one) => one.title)).toEqual(['CPU', 'Memory']);
});

test('the first samples fill the chart, whatever the span', () => {
  const young = load([5, 6]);
  expect(times(young)).toEqual([FROM, FROM + 10_000]);
  expect(period(young)).toEqual([FROM - 50_000, FROM + 10_000]);
  const hour = load(Array<number>(360).fill(1));
  expect([isYoung(hour, 'hour'), isYoung(hour, 'day')]).toEqual([false, true]);
  expect(table(hour, [])).toHaveLength(12);
});

test('axes have round figures, reach the peak, and do not magnify an idle VM', () => {
  expect(ticks(chart(load([0.2])))).toEqual([0, 2.5, 5, 7.5, 10]);
  expect(ticks(chart(load([100])))).toEqual([0, 25, 50, 75, 100]);
  expect(ticks(chart(load([], { step_ms: 120_000, cpu_percent: curve([20], [260]) })))).toEqual([0, 100, 200, 300]);
  const disk = ticks(chart(load([], { disk_written: curve([2.6e6]) }), 'disk'));
  expect(disk.map((tick) => figure(tick, 'rate'))).toEqual(['0 B/s', '1 MiB/s', '2 MiB/s', '3 MiB/s']);
  const memory = load([], { memory_bytes: curve([2 ** 30]), memory_total_bytes: curve([3 * 2 ** 30]) });
  expect(ticks(chart(memory, 'memory')).map((tick) => figure(tick, 'bytes'))).toEqual(['0 B', '1.5 GiB', '3 GiB']);
});

test('the band shows the hosts and the time between them', () => {
  const on = (host: string, from: number, to: number) => ({ host, from_ms: FROM + from, to_ms: FROM + to });
  const hosts = [on('a', 0, 20_000), on('a', 40_000, 60_000), on('b', 60_000, 70_000)];
  const stretches = (last: number | null) =>
    band(load([...Array<number>(8).fill(1), last], { hosts })).map((one) => [one.left, one.width, one.isOdd]);
  expect(stretches(1)).toEqual([
    [0, 0.25, false],
    [0.5, 0.25, false],
    [0.75, 0.25, true],
  ]);
  expect(stretches(null)[2]).toEqual([0.75, 0.125, true]);
});

test('a thousand migrations hide no failover, and older events are left out', () => {
  const hour = load(Array<number>(361).fill(1));
  const event = (after: number, kind: string) => ({ at_ms: FROM + after, kind, text: kind });
  const migrations = Array.from({ length: 1000 }, (_, index) => event(index * 3600, 'migration'));
  const all = flags(hour, [event(-1, 'failover'), ...migrations, event(1_800_001, 'failover')]);
  expect(all).toHaveLength(80);
  expect(all.filter((flag) => flag.isFailover).map((flag) => flag.left.toFixed(2))).toEqual(['0.50']);
});

test('hosts that leave the history incomplete are named', () => {
  expect(warnings(load([1]))).toEqual([]);
  expect(warnings(load([1], { silent: ['a', 'b'], unsupported: ['c'] }))).toEqual([
    'No answer from a and b. The charts may be incomplete.',
    'The earlier release on c does not record load.',
  ]);
});
