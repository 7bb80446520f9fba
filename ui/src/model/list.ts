/** The table of all VMs: its order, its visible rows, and ranges of rows. */
import type { Row } from './board';
import { byName } from './format';
import type { Mark } from './marks';

export const SORTS = ['name', 'state', 'host', 'tags', 'backup', 'since', 'memory', 'cpu'] as const;
export type Sort = (typeof SORTS)[number];

/** The column and direction by which a table is sorted. */
export interface Order {
  by: Sort;
  isReversed: boolean;
}

/** Reads `memory` or `-memory`. Whatever else stands there means by name. */
export function order(text: string | null): Order {
  const by = SORTS.find((one) => one === text?.replace(/^-/, ''));
  return { by: by ?? 'name', isReversed: !!by && !!text?.startsWith('-') };
}

/** Returns the order after a click on a column's head. A second click reverses it. */
export function turned({ by, isReversed }: Order, next: Sort): string {
  return by === next && !isReversed ? `-${next}` : next;
}

/** Problems come first. */
const STATES: readonly Mark[] = ['bad', 'wait', 'unknown', 'look', 'work', 'run', 'off'];

/** Unknown values come last in both directions. */
type Value = string | number | null | undefined;

const VALUES: Record<Sort, (row: Row) => Value> = {
  name: (row) => row.name,
  state: (row) => STATES.indexOf(row.shown.mark),
  host: (row) => row.machine.hosts.join(', ') || null,
  tags: (row) => row.machine.tags?.join() || null,
  // A VM without a backup is the one to find, so it comes first.
  backup: (row) => row.machine.backup?.last_good_ms ?? 0,
  since: (row) => row.machine.since_ms,
  memory: (row) => row.machine.memory_mib,
  cpu: (row) => row.machine.cpu_percent,
};

function compared(one: Value, other: Value): number {
  return typeof one === 'number' && typeof other === 'number' ? one - other : byName.compare(`${one}`, `${other}`);
}

export function sorted(rows: readonly Row[], { by, isReversed }: Order): Row[] {
  const known = rows.map((row) => ({ row, value: VALUES[by](row) }));
  known.sort((one, other) => {
    if ((one.value == null) !== (other.value == null)) return one.value == null ? 1 : -1;
    const first = one.value == null ? 0 : compared(one.value, other.value);
    return (isReversed ? -first : first) || byName.compare(one.row.name, other.row.name);
  });
  return known.map(({ row }) => row);
}

/** Rows that are drawn beyond the edges, so that none is missing while somebody scrolls. */
const SPARE = 12;

/** Of a table that begins `above` pixels before the top of the window: the first row to draw, and the one after the last. */
export function drawn(above: number, height: number, rowPx: number, count: number): { from: number; to: number } {
  const from = Math.floor(above / rowPx) - SPARE;
  const to = Math.ceil((above + height) / rowPx) + SPARE;
  // Round to blocks of rows, so that most scroll steps redraw nothing.
  const whole = (at: number) => Math.min(count, Math.max(0, Math.floor(at / SPARE) * SPARE));
  return { from: whole(from), to: whole(to + SPARE) };
}

/** The names from one to another, both included; the other alone where the first is not there. */
export function between(names: readonly string[], first: string | null, last: string): string[] {
  const [from, to] = [first === null ? -1 : names.indexOf(first), names.indexOf(last)];
  return from < 0 || to < 0 ? [last] : names.slice(Math.min(from, to), Math.max(from, to) + 1);
}
