/** The charts of load: their lines, scales, marks and texts. */
import { names } from './format';
import type { Schemas } from './types';

export type Load = Schemas['LoadChart'];
export type Kind = 'vm' | 'host' | 'cluster';
export type Topic = 'cpu' | 'memory' | 'disk' | 'network';
export type Span = 'hour' | 'day' | 'week' | 'year';
export type Unit = 'percent' | 'bytes' | 'rate';
export type Values = (number | null)[];

const MINUTE_MS = 60_000;
const DAY_MS = 1440 * MINUTE_MS;
/** The step that holds a single sample, and so has no peak of its own. */
const SAMPLE_MS = 10_000;
/** Limit of the marks across a chart. Closer ones are shown as one. */
const MARKS_MAXIMUM = 80;
const TABLE_ROWS_MAXIMUM = 12;
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export const TOPICS: readonly Topic[] = ['cpu', 'memory', 'disk', 'network'];
export const SPANS: readonly Span[] = ['hour', 'day', 'week', 'year'];
export const SPAN_MS: Record<Span, number> = {
  hour: 60 * MINUTE_MS,
  day: DAY_MS,
  week: 7 * DAY_MS,
  year: 366 * DAY_MS,
};

export interface Line {
  label: string;
  /** The design token of its colour. */
  colour: string;
  /** Whether it is a capacity, which is drawn dashed and without a fill. */
  isLimit: boolean;
  average: Values;
  /** Empty if it equals the average, or was never measured. */
  maximum: Values;
  present: number | null;
}

export interface Chart {
  topic: Topic;
  title: string;
  /** What its figures mean. */
  note: string;
  unit: Unit;
  lines: Line[];
}

/** Returns the charts of these topics. The cluster has only CPU and memory. */
export function charts(load: Load, kind: Kind, topics: readonly Topic[]): Chart[] {
  const line = (label: string, curve: Schemas['LoadCurve'], colour = '--blue-fill', isLimit = false): Line => ({
    label,
    colour,
    isLimit,
    average: curve.average as Values,
    maximum: load.step_ms > SAMPLE_MS && !isLimit ? (curve.maximum as Values) : [],
    present: curve.present ?? null,
  });
  const isVm = kind === 'vm';
  const total = isVm ? [] : [line('Total', load.memory_total_bytes, '--line-strong', true)];
  const all: Record<Topic, Omit<Chart, 'topic'>> = {
    cpu: {
      title: 'CPU',
      note: isVm ? '100 % is one core' : 'of all cores',
      unit: 'percent',
      lines: [line('Used', load.cpu_percent)],
    },
    memory: {
      title: 'Memory',
      note: isVm ? 'on the host' : '',
      unit: 'bytes',
      lines: [line('Used', load.memory_bytes), ...total],
    },
    disk: {
      title: 'Disk',
      note: '',
      unit: 'rate',
      lines: [line('Read', load.disk_read), line('Write', load.disk_written, '--plan')],
    },
    network: {
      title: 'Network',
      note: '',
      unit: 'rate',
      lines: [line('In', load.network_received), line('Out', load.network_sent, '--plan')],
    },
  };
  const shown = topics.filter((topic) => kind !== 'cluster' || topic === 'cpu' || topic === 'memory');
  return shown.map((topic) => ({ topic, ...all[topic] }));
}

export const isEmpty = (chart: Chart): boolean => chart.lines.every((line) => line.isLimit || !line.average.length);

/** Returns the time of each step. */
export function times(load: Load): number[] {
  const count = Math.max(1, Math.floor((load.now_ms - load.from_ms) / load.step_ms) + 1);
  return Array.from({ length: count }, (_, index) => load.from_ms + index * load.step_ms);
}

/** Returns the period that the charts show. A young history fills the width, from one minute on. */
export function period(load: Load): [number, number] {
  return [Math.min(load.from_ms, load.now_ms - MINUTE_MS), load.now_ms];
}

/** Whether the history began within the span, so that the charts show a shorter period. */
export const isYoung = (load: Load, span: Span): boolean => load.now_ms - load.from_ms < SPAN_MS[span] * 0.98;

/** Returns the time until the charts are loaded again. A young history is followed closely. */
export function refreshMs(load: Load): number {
  if (load.now_ms - load.from_ms < MINUTE_MS) return 3_000;
  return load.step_ms > SAMPLE_MS ? 30_000 : SAMPLE_MS;
}

const round = (value: number) => String(value < 10 ? Math.round(value * 10) / 10 : Math.round(value));
const bytePower = (value: number) =>
  Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, value * 1.001)) / 10));

/** Formats a value with its unit. */
export function figure(value: number | null | undefined, unit: Unit): string {
  if (value == null) return 'no data';
  if (unit === 'percent') return `${round(value)} %`;
  const power = bytePower(value);
  return `${round(value / 1024 ** power)} ${BYTE_UNITS[power]}${unit === 'rate' ? '/s' : ''}`;
}

const known = (values: Values) => values.filter((value) => value !== null);
const peak = (line: Line) => Math.max(0, ...known(line.maximum.length ? line.maximum : line.average));

function mean(values: Values): number | null {
  const all = known(values);
  return all.length ? all.reduce((sum, value) => sum + value) / all.length : null;
}

/** Returns the ticks of the vertical axis, from 0 to its top. An idle chart is not magnified, and a capacity is the top. */
export function ticks(chart: Chart): number[] {
  const highest = Math.max({ percent: 10, bytes: 2 ** 20, rate: 2 ** 10 }[chart.unit], ...chart.lines.map(peak));
  if (chart.lines.some((line) => line.isLimit && line.average.length)) return [0, highest / 2, highest];
  const least = highest / 4;
  const decade = 10 ** Math.floor(Math.log10(least));
  const step =
    chart.unit === 'percent'
      ? decade * ([1, 2, 2.5, 5].find((factor) => factor * decade >= least) ?? 10)
      : 2 ** Math.ceil(Math.log2(least));
  return Array.from({ length: Math.ceil(highest / step) + 1 }, (_, index) => index * step);
}

/** Returns the indexes of the values between two gaps. A line would not show them. */
export function isolated(values: Values): number[] {
  const isGap = (index: number) => values[index] == null;
  return values.flatMap((_, index) => (!isGap(index) && isGap(index - 1) && isGap(index + 1) ? [index] : []));
}

const format = (options: Intl.DateTimeFormatOptions) => {
  let formatter: Intl.DateTimeFormat | undefined;
  return (ms: number) => (formatter ??= new Intl.DateTimeFormat('en-GB', options)).format(ms);
};
const seconds = format({ timeStyle: 'medium' });
const minutes = format({ timeStyle: 'short' });
const day = format({ day: 'numeric', month: 'short' });
const month = format({ month: 'short', year: 'numeric' });

/** Labels a tick of the time axis, whose ticks are `stepMs` apart. */
export function tickLabel(ms: number, stepMs: number): string {
  if (stepMs < MINUTE_MS) return seconds(ms);
  if (stepMs >= 28 * DAY_MS) return month(ms);
  return stepMs >= DAY_MS || minutes(ms) === '00:00' ? day(ms) : minutes(ms);
}

/** Formats a time as exactly as the chart's steps need. */
export const moment = (ms: number, load: Load): string =>
  load.step_ms < MINUTE_MS ? seconds(ms) : `${day(ms)} ${minutes(ms)}`;

/** Describes a chart for those who cannot see it. */
export function description(chart: Chart): string {
  const lines = chart.lines.filter((line) => !line.isLimit && line.average.length);
  const figures = lines.map((line) => {
    const [average, highest] = [mean(line.average), peak(line)].map((value) => figure(value, chart.unit));
    return `${line.label}: average ${average}, peak ${highest}.`;
  });
  const values = lines[0]?.average ?? [];
  const resumptions = values.filter((value, index) => value !== null && values[index - 1] === null).length;
  const gaps = resumptions - (values[0] === null ? 1 : 0);
  const missing = gaps > 0 ? [`${gaps} ${gaps === 1 ? 'gap' : 'gaps'} without data.`] : [];
  return [`${chart.title} chart.`, ...figures, ...missing].join(' ');
}

/** Returns the averages of all lines in a few periods, the newest first. */
export function table(load: Load, all: readonly Chart[]): { from: string; cells: string[] }[] {
  const steps = times(load);
  const size = Math.ceil(steps.length / TABLE_ROWS_MAXIMUM);
  const row = (ms: number, index: number) => ({
    from: moment(ms, load),
    cells: all.flatMap(({ lines, unit }) =>
      lines.map((line) => figure(mean(line.average.slice(index, index + size)), unit)),
    ),
  });
  return steps.flatMap((ms, index) => (index % size ? [] : [row(ms, index)])).reverse();
}

/** Returns the position of a time across the chart, from 0 to 1. */
function position(load: Load, ms: number): number {
  const [from, to] = period(load);
  return Math.min(1, Math.max(0, (ms - from) / (to - from)));
}

export interface Stretch {
  host: string;
  left: number;
  width: number;
  text: string;
  /** It alternates at each change of the host. */
  isOdd: boolean;
}

/** Returns the band that shows on which hosts a VM ran. */
export function band(load: Load): Stretch[] {
  let changes = 0;
  return load.hosts.map(({ host, from_ms, to_ms }, index) => {
    if (index && load.hosts[index - 1]?.host !== host) changes += 1;
    // The sample of the present step may still be on its way.
    const to = index === load.hosts.length - 1 && load.cpu_percent.present != null ? load.now_ms : to_ms;
    const left = position(load, from_ms);
    const text = `On ${host} from ${moment(from_ms, load)} to ${moment(Math.min(to, load.now_ms), load)}`;
    return { host, left, width: position(load, to) - left, text, isOdd: changes % 2 === 1 };
  });
}

export interface Event {
  at_ms: number;
  kind: string;
  text: string;
}

export interface Flag {
  left: number;
  isFailover: boolean;
  text: string;
}

/** Returns the events in the period of the charts, the oldest first. */
export function within<T extends Event>(load: Load, events: readonly T[]): T[] {
  const [from] = period(load);
  return events.filter((event) => event.at_ms >= from).sort((one, other) => one.at_ms - other.at_ms);
}

/** Places migrations and failovers. Close ones share a flag, and a failover is never hidden by migrations. */
export function flags(load: Load, events: readonly Event[]): Flag[] {
  const columns = new Map<number, Event[]>();
  for (const event of within(load, events)) {
    const column = Math.floor(position(load, event.at_ms) * MARKS_MAXIMUM);
    columns.set(column, [...(columns.get(column) ?? []), event]);
  }
  return [...columns.values()].flatMap((close) => {
    const main = close.find((event) => event.kind === 'failover') ?? close[0];
    if (!main) return [];
    const text = `${moment(main.at_ms, load)} ${main.text}${close.length > 1 ? ` (and ${close.length - 1} more)` : ''}`;
    return [{ left: position(load, main.at_ms), isFailover: main.kind === 'failover', text }];
  });
}

/** Returns the reasons why the history may be incomplete. */
export function warnings(load: Load): string[] {
  const about = (hosts: string[], text: (all: string) => string) => (hosts.length ? [text(names(hosts, 4))] : []);
  return [
    ...about(load.silent, (all) => `No answer from ${all}. The charts may be incomplete.`),
    ...about(load.unsupported, (all) => `The earlier release on ${all} does not record load.`),
    ...about(load.not_storing, (all) => `Not all load is being stored on ${all}. Check the free disk space there.`),
  ];
}
