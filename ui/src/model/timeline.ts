/** The layout of the timeline and of a plan's graph. */
import type { PlanStep, Schemas } from './types';

export type Lane = Schemas['TimelineLane'];
export type Presence = Schemas['Presence'];

export interface Bar {
  from: number;
  to: number;
  state: Presence;
  /** A word or two for the bar itself. */
  label: string;
  /** The same as a phrase. */
  text: string;
  /** Whether it is the last bar of a resource that no longer exists. Its length then means nothing. */
  isDeleted?: boolean;
}

const OF_HOST: Record<Presence, string> = { running: 'online', stopped: 'left', down: 'fenced', unknown: 'lost' };

/** Returns the bars of a lane between two times. */
export function bars({ is_host: isHost, stretches }: Lane, from: number, to: number, exists = true): Bar[] {
  return stretches.flatMap(({ from_ms: begin, state, hosts }, at) => {
    const [end, where] = [stretches[at + 1]?.from_ms ?? to, hosts.join(', ')];
    const isDeleted = !isHost && !exists && state === 'stopped' && at === stretches.length - 1;
    const word = isDeleted ? 'stopped, since deleted' : state;
    const label = isHost ? OF_HOST[state] : state === 'running' ? where : word;
    const phrases = { running: `running on ${where}`, unknown: `may still be running on ${where}` };
    const text = !isHost && (state === 'running' || state === 'unknown') ? phrases[state] : label;
    return end < from || begin > to
      ? []
      : [{ from: Math.max(from, begin), to: Math.min(to, end), state, label, text, isDeleted }];
  });
}

export const isFailure = ({ state }: Bar) => state === 'down' || state === 'unknown';

/** A longer time without events is compressed, unless something is down or unknown. */
const IDLE_MS = 20_000;
/** The largest share of the width for one compressed period, and for all together. */
const [FOLD_SHARE, FOLDS_SHARE] = [0.1, 0.6];
/** The least width of a busy period, as a share of the longest, so that a short one can be seen beside a long outage. */
const BUSY_SHARE = 0.05;

export interface Scale {
  /** The position of a time, from 0 to 100. */
  at: (ms: number) => number;
  /** The compressed periods. */
  folds: [number, number][];
}

/** Maps times to positions. Each busy period is to scale, and all idle periods have the same small width. */
export function scale(times: readonly number[], outages: readonly { from: number; to: number }[]): Scale {
  const sorted = [...new Set(times)].sort((one, other) => one - other);
  const pieces: { from: number; to: number; isFold: boolean }[] = [];
  for (const [at, to] of sorted.slice(1).entries()) {
    const from = sorted[at] ?? to;
    const isFold = to - from > IDLE_MS && !outages.some((one) => one.from < to && one.to > from);
    const last = pieces.at(-1);
    if (last && !last.isFold && !isFold) last.to = to;
    else pieces.push({ from, to, isFold });
  }
  const folds = pieces.filter(({ isFold }) => isFold);
  const lengths = pieces.map(({ from, to, isFold }) => (isFold ? 0 : to - from));
  const least = Math.max(...lengths) * BUSY_SHARE;
  const weights = lengths.map((length) => length && Math.max(length, least));
  const busy = weights.reduce((sum, weight) => sum + weight, 0);
  const fold = 100 * (busy ? Math.min(FOLD_SHARE, FOLDS_SHARE / folds.length) : 1 / folds.length);
  const rest = 100 - (folds.length && fold * folds.length);
  const widths = pieces.map(({ isFold }, at) => (isFold ? fold : (rest * (weights[at] ?? 0)) / busy));
  const passed = (ms: number, { from, to }: (typeof pieces)[number]) =>
    Math.min(1, Math.max(0, (ms - from) / (to - from)));
  return {
    folds: folds.map(({ from, to }) => [from, to]),
    at: (ms) => pieces.reduce((sum, piece, at) => sum + (widths[at] ?? 0) * passed(ms, piece), 0),
  };
}

/** Chooses the times for labels that are `apart` wide. Earlier candidates take precedence. */
export function ticks(candidates: readonly number[], at: Scale['at'], apart: number): number[] {
  const chosen: number[] = [];
  // The last label lies left of its tick.
  const left = (ms: number) => (at(ms) > 100 - apart ? at(ms) - apart : at(ms));
  for (const ms of candidates) {
    if (chosen.every((other) => Math.abs(left(other) - left(ms)) >= apart)) chosen.push(ms);
  }
  return chosen.sort((one, other) => one - other);
}

/** The steps of a plan in rows: each is below all that it waits for. Edges that others imply are left out. */
export function layers(steps: readonly PlanStep[]): PlanStep[][] {
  const ids = new Set(steps.map(({ id }) => id));
  const earlier = new Map<number, Set<number>>();
  const rows: PlanStep[][] = [];
  for (let left = [...steps]; left.length; left = left.filter(({ id }) => !earlier.has(id))) {
    const ready = left.filter(({ after }) => after.every((id) => earlier.has(id) || !ids.has(id)));
    const row = (ready.length ? ready : left).map((step) => {
      const implied = new Set(step.after.flatMap((id) => [...(earlier.get(id) ?? [])]));
      return {
        step: { ...step, after: step.after.filter((id) => ids.has(id) && !implied.has(id)) },
        all: new Set([...implied, ...step.after]),
      };
    });
    row.forEach(({ step, all }) => earlier.set(step.id, all));
    rows.push(row.map(({ step }) => step));
  }
  return rows;
}
