/** Incidents and activity in words and figures. */
import { duration } from './format';
import type { Tone } from './tone';
import type { Schemas } from './types';

export type Summary = Schemas['IncidentSummary'];
export type Downtime = Schemas['Downtime'];
export type Entry = Schemas['ActivityEntry'];

/** Formats a duration in milliseconds, with tenths below a second. */
export function span(ms: number): string {
  return ms > 0 && ms < 950 ? `${Math.max(1, Math.round(ms / 100)) / 10} s` : duration(ms / 1000);
}

export function incidentState({ ended_ms: ended }: Summary): { tone: Tone; text: string } {
  return ended === null ? { tone: 'bad', text: 'Ongoing' } : { tone: 'good', text: 'Resolved' };
}

export function outcome({ state, from, to }: Downtime): { tone: Tone; text: string } {
  const all: Record<Downtime['state'], { tone: Tone; text: string }> = {
    unknown: { tone: 'warning', text: `May still be running on ${from}` },
    down: { tone: 'bad', text: 'Down' },
    restarted: { tone: 'good', text: to ? `Restarted on ${to}` : 'Restarted' },
    'kept-running': { tone: 'good', text: 'Kept running' },
    stopped: { tone: 'neutral', text: 'Stopped on purpose' },
  };
  return all[state];
}

/** Returns a downtime in milliseconds. That of a resource which is still down grows with the clock. */
function downMs({ state, down_ms: down, down_since_ms: since }: Downtime, nowMs: number): number | null {
  return state === 'down' && since !== null ? Math.max(down ?? 0, nowMs - since) : down;
}

/** Describes the longest of some downtimes. One that is unknown makes it unknown. */
export function downtime(all: readonly Downtime[], nowMs: number): string {
  const times = all.map((one) => downMs(one, nowMs));
  if (times.includes(null)) return 'Unknown';
  const longest = Math.max(0, ...times.map(Number));
  return longest ? span(longest) : 'None';
}

/** Returns the entries as CSV. A cell never begins with a sign that a spreadsheet would run as a formula. */
export function asCsv(entries: readonly Entry[]): string {
  const cell = (value: string | number | null | undefined) =>
    `"${String(value ?? '')
      .replace(/^[=+\-@\t\r]/, "'$&")
      .replaceAll('"', '""')}"`;
  const rows = entries.map((one) => [
    new Date(one.at_ms).toISOString(),
    one.kind,
    one.text,
    one.detail,
    one.user,
    one.result,
    one.took_ms,
    one.count,
  ]);
  const head = ['time', 'kind', 'text', 'detail', 'user', 'result', 'milliseconds', 'count'];
  return [head, ...rows].map((row) => `${row.map(cell).join(',')}\r\n`).join('');
}
