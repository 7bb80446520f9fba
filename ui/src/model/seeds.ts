/** The initial statements of the forms. */
import {
  CONSTRAINTS,
  freeId,
  GAP,
  idOf,
  kindOf,
  named,
  OPTIONS,
  parse,
  print,
  statements,
  word,
  type Word,
} from './language';
import { nameFor, sentenceOf, wordsOf } from './sentences';
import type { Agent } from './types';

/** The title and statement of each object that can be added. `ID` is a free ID, and `IT` the resource concerned. */
export const NEW = {
  resource: ['Add a resource', 'primitive "" ""'],
  device: ['Add a fence device', 'primitive "" stonith:'],
  group: ['Add a group', 'group ID IT'],
  clone: ['Run on all hosts (clone)', 'clone ID IT meta interleave=true'],
  location: ['Prefer or avoid a host', 'location ID IT 100: ?'],
  rule: ['Choose hosts by a rule', 'location ID IT rule -inf: not_defined pingd or pingd lte 0'],
  colocation: ['Keep together or apart', 'colocation ID inf: IT ?'],
  order: ['Start in order', 'order ID Mandatory: ? IT'],
  topology: ['Set fencing levels', 'fencing_topology ?'],
  role: ['Add a custom role', 'role ID read cib'],
  user: ['Assign a custom role', 'acl_target ""'],
} as const;

export type New = keyof typeof NEW;

export function seed(kind: New, about: string, taken: readonly string[]): string {
  const fill = { ID: freeId(about ? `${about}-${kind}` : kind, taken), IT: about || GAP } as Partial<
    Record<string, string>
  >;
  const words = parse(NEW[kind][1]).map((one) => (fill[one.raw] ? word(fill[one.raw] ?? '') : one));
  const sentence = sentenceOf(words);
  return `${print(sentence ? wordsOf({ ...sentence, id: freeId(nameFor(sentence), taken) }) : words)}\n`;
}

function excerpt(text: string, isWanted: (words: Word[]) => boolean): string[] {
  const found = statements(text).filter(({ words }) => isWanted(words));
  return found.map(({ lead, end }) => `${text.slice(lead, end)}\n`);
}

/** An object, and after it its clone and its constraints. */
export function around(text: string, id: string): string {
  const own = excerpt(text, (words) => idOf(words) === id);
  const isAbout = (words: Word[]) => [...CONSTRAINTS, 'clone'].includes(kindOf(words)) && named(words).includes(id);
  return [...own, ...excerpt(text, isAbout)].join('');
}

/** The options of the cluster, and the defaults of resources and operations, also where none are set. */
export function options(text: string): string {
  const ids: Record<string, string> = {
    property: 'cib-bootstrap-options',
    rsc_defaults: 'rsc-options',
    op_defaults: 'op-options',
  };
  return OPTIONS.map(
    (kind) => excerpt(text, (words) => kindOf(words) === kind).join('') || `${kind} ${ids[kind]}:\n`,
  ).join('');
}

/** The operations that an agent recommends. Two monitors of a resource need different intervals. */
export function advised({ actions }: Agent): Word[] {
  const intervals = new Set<number>();
  const seconds = (ms: number) => Math.ceil(ms / 1000);
  const one = ({ name, role, timeout_ms: timeout, interval_ms: interval }: Agent['actions'][number], at: number) => {
    const limit = timeout ? ` timeout=${seconds(timeout)}s` : '';
    if (actions.findIndex((other) => other.name === name && other.role === role) < at) return '';
    if (['start', 'stop', 'promote', 'demote', 'migrate_to', 'migrate_from'].includes(name))
      return limit && `op ${name} interval=0s${limit}`;
    if (name !== 'monitor') return '';
    let every = seconds(interval || 60_000);
    while (intervals.has(every)) every += 1;
    intervals.add(every);
    const today = role?.replace('Master', 'Promoted').replace('Slave', 'Unpromoted');
    return `op monitor interval=${every}s${limit}${today ? ` role=${today}` : ''}`;
  };
  return parse(actions.map(one).join(' '));
}
