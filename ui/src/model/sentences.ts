/** Constraints as sentences with gaps, and what follows from each. What no sentence can say stays text. */
import { names } from './format';
import { GAP, kindOf, pairsOf, pair, word, type Word } from './language';

/** A resource in a constraint, with a role or an action. */
export interface Member {
  name: string;
  suffix: string;
}

/** `value` is empty for `defined` and `not_defined`. The attribute `date` is the time. */
export interface Condition {
  attribute: string;
  operator: string;
  value: string;
}

export interface Sentence {
  kind: 'location' | 'colocation' | 'order';
  id: string;
  /** A score, a host attribute that holds one, or the kind of an order. */
  score: string;
  members: Member[];
  /** A location has a host or conditions. */
  host: string;
  conditions: Condition[];
  joiner: 'and' | 'or';
  options: Map<string, string>;
}

export const OPERATORS: Record<string, string> = {
  eq: 'is',
  ne: 'is not',
  lt: 'is below',
  lte: 'is at most',
  gt: 'is above',
  gte: 'is at least',
  defined: 'is set',
  not_defined: 'is not set',
};

/** The scores that have words, strongest first. Any other number is read like the second or third. */
export const STRENGTHS = {
  location: { inf: 'always prefers', '100': 'prefers', '-100': 'avoids', '-inf': 'never runs on' },
  colocation: {
    inf: 'runs only where',
    '100': 'prefers to run where',
    '-100': 'prefers not to run where',
    '-inf': 'never runs where',
  },
  order: { Mandatory: 'always', Optional: 'if both are due', Serialize: 'never at the same time' },
} as const;

export function strength({ kind, score }: Sentence): string {
  if (kind === 'order')
    return /^(0|optional|advisory)$/i.test(score) ? 'Optional' : /^serialize$/i.test(score) ? 'Serialize' : 'Mandatory';
  return `${score.startsWith('-') ? '-' : ''}${/^[+-]?inf(inity)?$/i.test(score) ? 'inf' : '100'}`;
}

export const isUnary = (operator: string) => operator.endsWith('defined');
export const operatorWords = (operator: string) => OPERATORS[operator.replace(/^\w+:/, '')];

function conditions(words: string[]): Pick<Sentence, 'conditions' | 'joiner'> | null {
  const joiner = words.includes('or') ? 'or' : 'and';
  const groups = words.reduce<string[][]>(
    (all, one) => (one === joiner ? [...all, []] : all.with(-1, [...(all.at(-1) ?? []), one])),
    [[]],
  );
  const found = groups.flatMap(([first = '', second = '', value = '', ...rest]) => {
    if (isUnary(first)) return second && !value ? [{ attribute: second, operator: first, value }] : [];
    return operatorWords(second) && !rest.length ? [{ attribute: first, operator: second, value }] : [];
  });
  return found.length === groups.length ? { conditions: found, joiner } : null;
}

export function sentenceOf(words: readonly Word[]): Sentence | null {
  const kind = kindOf(words);
  if (kind !== 'location' && kind !== 'colocation' && kind !== 'order') return null;
  const rule = words.findIndex(({ raw }) => raw === 'rule');
  const options = pairsOf(words);
  const isOdd = ({ name, raw }: Word, at: number) =>
    name ? name.startsWith('$') || (rule > 0 && at > rule) : /^[[\](){}/]/.test(raw);
  if (words.some(isOdd) || options.has('sequential')) return null;
  const [, id = '', ...rest] = words.filter(({ name }) => !name).map(({ text }) => text);
  const member = (text: string) => ({ name: text.split(':')[0] ?? '', suffix: text.split(':')[1] ?? '' });
  const score = (otherwise: string) => (rest[0]?.endsWith(':') ? (rest.shift() ?? '').slice(0, -1) : otherwise);
  const base = { kind, id, options, host: '', conditions: [], joiner: 'and' } satisfies Partial<Sentence>;
  if (kind !== 'location') {
    const found = { ...base, score: score(kind === 'order' ? 'Mandatory' : 'inf'), members: rest.map(member) };
    return rest.length > 1 ? found : null;
  }
  const members = [member(rest.shift() ?? '')];
  if (rule < 0) return rest.length === 2 ? { ...base, members, score: score('inf'), host: rest[0] ?? '' } : null;
  if (rest.shift() !== 'rule') return null;
  const [given, found] = [score('inf'), conditions(rest)];
  return found && { ...base, members, score: given, ...found };
}

export function wordsOf({ kind, id, score, members, host, conditions, joiner, options }: Sentence): Word[] {
  const named = members.map(({ name, suffix }) => (suffix ? `${name}:${suffix}` : name));
  const pairs = [...options].filter(([, value]) => value).map(([name, value]) => pair(name, value));
  if (kind !== 'location') return [...[kind, id, `${score}:`, ...named].map(word), ...pairs];
  const rule = conditions.flatMap(({ attribute, operator, value }, at) => [
    ...(at ? [joiner] : []),
    ...(isUnary(operator) ? [operator, attribute] : [attribute, operator, value]),
  ]);
  const end = rule.length ? ['rule', `${score}:`, ...rule] : [`${score}:`, host];
  return [...[kind, id, ...named].map(word), ...pairs, ...end.map(word)];
}

/** An id that says what the constraint does. */
export function nameFor(sentence: Sentence): string {
  const all = sentence.members.map(({ name }) => (name === GAP ? 'any' : name));
  const isAgainst = sentence.score.startsWith('-');
  if (sentence.kind === 'order') return all.join('-then-');
  if (sentence.kind === 'colocation') return all.join(isAgainst ? '-apart-from-' : '-with-');
  return `${all[0]}-${isAgainst ? 'off' : 'on'}-${sentence.conditions[0]?.attribute.replace('#', '') ?? sentence.host.replace(GAP, 'any')}`;
}

const inRole = ({ name, suffix }: Member) =>
  suffix && suffix !== 'Started' ? `${name} (${suffix.toLowerCase()})` : name;

function place({ host, conditions, joiner }: Sentence): string {
  const one = ({ attribute, operator, value }: Condition) => `${attribute} ${operatorWords(operator)} ${value}`.trim();
  return conditions.length ? `hosts where ${conditions.map(one).join(` ${joiner} `)}` : host;
}

export function inWords(sentence: Sentence): string {
  const { kind, members, options } = sentence;
  const verb = (STRENGTHS[kind] as Record<string, string>)[strength(sentence)];
  const [first = '', ...others] = members.map(({ name, suffix }) =>
    inRole({ name, suffix: suffix || (options.get('role') ?? '') }),
  );
  if (kind === 'location') return `${first} ${verb} ${place(sentence)}.`;
  if (kind === 'colocation') return `${first} ${verb} ${names(others)} ${others.length > 1 ? 'run' : 'runs'}.`;
  const action = ({ name, suffix }: Member) => `${suffix || members[0]?.suffix || 'start'} ${name}`;
  return `First ${members.map(action).join(', then ')}: ${verb}.`;
}

/** What follows from it. */
export function follows(sentence: Sentence): string {
  const { kind, members, score, options } = sentence;
  const [a, b] = members.map(({ name }) => name);
  const last = members.at(-1)?.name;
  const weighed = `Its score, ${score}, is weighed against stickiness and other constraints.`;
  const back =
    options.get('symmetrical') === 'false'
      ? 'It does not hold the other way round.'
      : 'They stop in the reverse order.';
  const isSet = kind === 'colocation' && members.length > 2;
  const all: Record<string, string> = {
    'location inf': `${a} goes there whenever it can, also back after a failure. Otherwise it runs elsewhere.`,
    'location -inf': `${a} is stopped rather than run there, even if no other host is left.`,
    'colocation inf': isSet
      ? `If one cannot run, neither do those after it. ${a} does not depend on any.`
      : `If ${b} cannot run, neither does ${a}. ${b} can run without ${a}.`,
    'colocation -inf': isSet
      ? 'Each needs a host of its own. If there are too few, the last ones are stopped.'
      : `If only one host is left, ${b} runs there and ${a} is stopped.`,
    'order Mandatory': `If ${a} cannot, ${last} waits. If ${a} restarts, so does ${last}. ${back}`,
    'order Optional': `${last} does not need ${a}, and does not restart with it.`,
    'order Serialize': 'The one that comes second waits for the end of the other.',
  };
  return all[`${kind} ${strength(sentence)}`] ?? `${weighed} ${a} runs even if this cannot be met.`;
}
