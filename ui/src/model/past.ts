/** Recent events, without repetitions. */
import type { Past } from './types';

export interface Folded {
  event: Past;
  /** Number of events with the same text. */
  times: number;
}

/** The same text counts as a repetition within this time. */
const REPEATED_MS = 60_000;

/** Returns the newest events. Repeated attempts are merged, but results of operations are not. */
export function folded(past: readonly Past[], most: number): Folded[] {
  const entries: (Folded & { firstMs: number })[] = [];
  for (const event of past) {
    const known = entries.find((one) => one.event.text === event.text && one.firstMs - event.wall_ms <= REPEATED_MS);
    if (known && event.kind !== 'result') Object.assign(known, { times: known.times + 1, firstMs: event.wall_ms });
    else entries.push({ event, times: 1, firstMs: event.wall_ms });
  }
  return entries.slice(0, most);
}

/** The objects of a change in the console's words, resources first. */
export function touched(objects: readonly string[]): string[] {
  const plain = (text: string) =>
    text
      .replace(/^(new|changed) rsc_location cli-prefer-/, 'moved ')
      .replace(/^new rsc_location cli-ban-(.*)-on-/, 'banned $1 from ')
      .replace(
        /^deleted rsc_location cli-(prefer|ban)-/,
        (_, kind) => `cleared the ${kind === 'ban' ? 'ban' : 'move'} of `,
      )
      .replace(/ (rsc_|primitive |node )/, ' ')
      .replace(' nvpair ', ' option ');
  return objects
    .toSorted((one, other) => Number(other.includes(' primitive ')) - Number(one.includes(' primitive ')))
    .map(plain);
}
