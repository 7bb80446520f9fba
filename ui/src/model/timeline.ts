/** The past as lanes and stories. */
import type { Happening, PlanStep } from './types';

export interface Stretch {
  from: number;
  to: number;
  /** `unknown`: a lost host that is not fenced yet, and what may still run on it. */
  state: 'runs' | 'off' | 'down' | 'unknown';
  /** The resource's host, or the reason why it has none. */
  word: string;
}

export interface Lane {
  name: string;
  isHost: boolean;
  stretches: Stretch[];
}

const OF_HOSTS: Partial<Record<string, [Stretch['state'], string]>> = {
  'host-lost': ['unknown', 'lost'],
  'fence-result': ['off', 'fenced'],
  left: ['off', 'left'],
  joined: ['runs', ''],
};

/** Returns the placement over time, for the hosts and resources with events between two times. */
export function lanes(events: readonly Happening[], from: number, to: number): Lane[] {
  const all = new Map<string, Lane>();
  const places = new Map<string, string[]>();
  /** For each resource, the lost hosts on which it may still run. */
  const unfenced = new Map<string, string[]>();
  const enter = (name: string, isHost: boolean, at: number, state: Stretch['state'], word: string) => {
    const lane = all.get(`${isHost}${name}`) ?? { name, isHost, stretches: [] };
    const last = lane.stretches.at(-1);
    if (last?.state === state && last.word === word) return;
    if (last) last.to = at;
    lane.stretches.push({ from: at, to: Infinity, state, word });
    all.set(`${isHost}${name}`, lane);
  };
  const place = (name: string, at: number, hosts: string[], state: Stretch['state'], word: string) => {
    places.set(name, hosts);
    enter(name, false, at, hosts.length ? 'runs' : state, hosts.join(', ') || word);
  };
  // A resource that first appears with a start after the loss of a host ran on that host before the log began.
  const losses = new Map(events.filter(({ kind }) => kind === 'host-lost').map((one) => [one.number, one.about_host]));
  const firsts = new Map(
    events
      .filter(({ kind }) => kind === 'result')
      .reverse()
      .map((one) => [one.resource, one]),
  );
  for (const { resource, operation, story } of firsts.values()) {
    const lost = losses.get(story);
    if (resource && lost && operation === 'start') place(resource, -Infinity, [lost], 'runs', '');
  }
  for (const { kind, about_host: host, resource, operation, has_failed: hasFailed, wall_ms: at } of events) {
    if (!host) continue;
    const ofHost = hasFailed ? undefined : OF_HOSTS[kind];
    if (ofHost && !all.has(`true${host}`) && kind !== 'joined') enter(host, true, -Infinity, 'runs', '');
    if (ofHost) enter(host, true, at, ...ofHost);
    const without = (name: string) => (places.get(name) ?? []).filter((one) => one !== host);
    if (kind === 'host-lost' || ofHost?.[1] === 'fenced') {
      for (const [name, hosts] of places) {
        const before = unfenced.get(name) ?? [];
        if (!hosts.includes(host) && !before.includes(host)) continue;
        const left = [...before.filter((one) => one !== host), ...(kind === 'host-lost' ? [host] : [])];
        unfenced.set(name, left);
        if (left.length) place(name, at, without(name), 'unknown', `may still run on ${left.join(', ')}`);
        else place(name, at, without(name), 'down', `lost with ${host}`);
      }
    }
    if (kind !== 'result' || !resource) continue;
    // A resource that stops or leaves without a logged start was running there.
    if (!places.has(resource) && operation !== 'start' && operation !== 'migrate_from')
      place(resource, -Infinity, [host], 'runs', '');
    // Without fencing, a resource is recovered although its host is never proven off.
    if (operation === 'start' && all.get(`false${resource}`)?.stretches.at(-1)?.state === 'unknown')
      unfenced.delete(resource);
    const isDown = all.get(`false${resource}`)?.stretches.at(-1)?.state === 'down';
    if (hasFailed && operation !== 'migrate_to') place(resource, at, without(resource), 'down', `failed on ${host}`);
    else if (operation === 'start') place(resource, at, [...without(resource), host].sort(), 'runs', '');
    else if (operation === 'migrate_from') place(resource, at, [host], 'runs', '');
    else if (operation === 'stop' && !isDown) place(resource, at, without(resource), 'off', 'stopped');
  }
  const changed = [...all.values()].filter((lane) => lane.stretches.some((one) => one.from >= from && one.from <= to));
  const cut = (one: Stretch) => ({ ...one, from: Math.max(from, one.from), to: Math.min(to, one.to) });
  return changed
    .map((lane) => ({ ...lane, stretches: lane.stretches.filter((one) => one.to >= from && one.from <= to).map(cut) }))
    .sort((one, other) => Number(other.isHost) - Number(one.isHost) || one.name.localeCompare(other.name));
}

/** Longer time without an event is folded. */
const QUIET_MS = 20_000;

/** Maps times to positions from 0 to 100. Busy time is to scale, and each quiet stretch has the same small width. */
export function scale(times: readonly number[]): { at: (ms: number) => number; folds: [number, number][] } {
  const sorted = [...new Set(times)].sort((one, other) => one - other);
  const gaps = sorted.slice(1).map((end, at): [number, number] => [sorted[at] ?? end, end]);
  const folds = gaps.filter(([from, to]) => to - from > QUIET_MS);
  const busy = gaps.reduce((sum, [from, to]) => sum + (to - from > QUIET_MS ? 0 : to - from), 0);
  const fold = Math.max(busy, 1) * Math.min(0.12, 0.8 / folds.length);
  const saved = (ms: number) =>
    folds.reduce(
      (sum, [from, to]) => sum + (to - from - fold) * Math.min(1, Math.max(0, (ms - from) / (to - from))),
      0,
    );
  return { folds, at: (ms) => (100 * (ms - (sorted[0] ?? 0) - saved(ms))) / (busy + fold * folds.length || 1) };
}

export interface Story {
  first: Happening;
  chain: Happening[];
  plans: Happening[];
}

/** Kinds that are worth a story although nothing follows from them. */
const ALONE = ['change', 'host-lost', 'left', 'alarm', 'site', 'fence-start', 'disk-failed'];

/** Each first cause with what followed from it, the newest first. */
export function stories(events: readonly Happening[]): Story[] {
  const all = new Map<number, Story>();
  for (const event of events) {
    const story = all.get(event.story) ?? { first: event, chain: [], plans: [] };
    if (event.kind === 'plan') story.plans.push(event);
    else if (story.first !== event) story.chain.push(event);
    all.set(event.story, story);
  }
  return [...all.values()]
    .filter(({ first, chain }) => chain.length || first.has_failed || ALONE.includes(first.kind))
    .reverse();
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
