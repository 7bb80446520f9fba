/** Constraints as sentences with gaps, and their effects. A constraint that fits no sentence stays text. */
import { names } from './format';
import { GAP, kindOf, pairsOf, pair, SET_MARK, word, type Word } from './language';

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
  /** Whether the members are a resource set even if there are only two. */
  isMarkedSet?: true;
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
const STRENGTHS = {
  location: { inf: 'always prefers', '100': 'prefers', '-100': 'avoids', '-inf': 'never runs on' },
  colocation: {
    inf: 'runs only where',
    '100': 'prefers to run where',
    '-100': 'prefers not to run where',
    '-inf': 'never runs where',
  },
  order: { Mandatory: 'mandatory', Optional: 'only if both are planned', Serialize: 'never at the same time' },
} as const;
const TOGETHER = {
  inf: 'run together',
  '100': 'prefer to run together',
  '-100': 'prefer to run apart',
  '-inf': 'never run together',
};

/** Whether a colocation is a resource set, in which each resource is placed relative to the previous ones. */
export const isSet = ({ kind, members, isMarkedSet }: Sentence) =>
  kind === 'colocation' && (members.length > 2 || !!isMarkedSet);

export function verbs(sentence: Sentence): Record<string, string> {
  const all: Record<string, string> = isSet(sentence) ? TOGETHER : STRENGTHS[sentence.kind];
  return strength(sentence) === '0'
    ? {
        ...all,
        '0': isSet(sentence)
          ? 'have no preference about each other'
          : sentence.kind === 'location'
            ? 'has no preference for'
            : 'has no preference for where',
      }
    : all;
}

export function strength({ kind, score }: Sentence): string {
  if (kind === 'order')
    return /^(0|optional|advisory)$/i.test(score) ? 'Optional' : /^serialize$/i.test(score) ? 'Serialize' : 'Mandatory';
  const isInfinite = /^[+-]?(inf(inity)?|mandatory)$/i.test(score) || Math.abs(Number(score)) >= 1_000_000;
  return Number(score) === 0 ? '0' : `${score.startsWith('-') ? '-' : ''}${isInfinite ? 'inf' : '100'}`;
}

/** Returns the score for another strength. A finite score that only changes its sign keeps its size. */
export function scoreFor(sentence: Sentence, wanted: string): string {
  const size = strength(sentence).endsWith('100') && Math.abs(Number(sentence.score));
  return size ? wanted.replace('100', String(size)) : wanted;
}

/** The option after the word `rule` that limits a rule to a role. */
const RULE_ROLE = '$role';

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
  const role = rule > 0 && words[rule + 1]?.name === RULE_ROLE ? words[rule + 1] : undefined;
  const options = new Map([...pairsOf(words), ...(role ? [[RULE_ROLE, role.value ?? ''] as const] : [])]);
  const isOdd = ({ name, raw }: Word, at: number) =>
    name ? name.startsWith('$') || (rule > 0 && at > rule) : /^[[\](){}/]/.test(raw);
  if (words.some((one, at) => one !== role && isOdd(one, at)) || options.has('sequential')) return null;
  const [, id = '', ...rest] = words.filter(({ name }) => !name).map(({ text }) => text);
  const member = (text: string) => ({ name: text.split(':')[0] ?? '', suffix: text.split(':')[1] ?? '' });
  const score = (otherwise: string) => (rest[0]?.endsWith(':') ? (rest.shift() ?? '').slice(0, -1) : otherwise);
  const base = { kind, id, options, host: '', conditions: [], joiner: 'and' } satisfies Partial<Sentence>;
  if (kind !== 'location') {
    const given = score(kind === 'order' ? 'Mandatory' : 'inf');
    const members = rest.filter((text) => text !== SET_MARK).map(member);
    const mark = rest[0] === SET_MARK && { isMarkedSet: true as const };
    return members.length > 1 ? { ...base, score: given, members, ...mark } : null;
  }
  const members = [member(rest.shift() ?? '')];
  if (rule < 0) return rest.length === 2 ? { ...base, members, score: score('inf'), host: rest[0] ?? '' } : null;
  if (rest.shift() !== 'rule') return null;
  const [given, found] = [score('inf'), conditions(rest)];
  return found && { ...base, members, score: given, ...found };
}

export function wordsOf({
  kind,
  id,
  score,
  members,
  host,
  conditions,
  joiner,
  options,
  isMarkedSet,
}: Sentence): Word[] {
  const named = members.map(({ name, suffix }) => (suffix ? `${name}:${suffix}` : name));
  const given = [...options].filter(([, value]) => value).map(([name, value]) => pair(name, value));
  const [pairs, role] = [
    given.filter(({ name }) => name !== RULE_ROLE),
    given.filter(({ name }) => name === RULE_ROLE),
  ];
  const mark = isMarkedSet ? [SET_MARK] : [];
  if (kind !== 'location') return [...[kind, id, `${score}:`, ...mark, ...named].map(word), ...pairs];
  const rule = conditions.flatMap(({ attribute, operator, value }, at) => [
    ...(at ? [joiner] : []),
    ...(isUnary(operator) ? [operator, attribute] : [attribute, operator, value]),
  ]);
  const end = rule.length
    ? [word('rule'), ...role, ...[`${score}:`, ...rule].map(word)]
    : [`${score}:`, host].map(word);
  return [...[kind, id, ...named].map(word), ...pairs, ...end];
}

/** Returns an ID that describes the constraint. */
export function nameFor(sentence: Sentence): string {
  const all = sentence.members.map(({ name }) => (name === GAP ? 'any' : name));
  const isAgainst = sentence.score.startsWith('-');
  if (sentence.kind === 'order') return all.join('-then-');
  if (sentence.kind === 'colocation') return all.join(isAgainst ? '-apart-from-' : '-with-');
  return `${all[0]}-${isAgainst ? 'off' : 'on'}-${sentence.conditions[0]?.attribute.replace('#', '') ?? sentence.host.replace(GAP, 'any')}`;
}

const ROLES: Partial<Record<string, string>> = {
  master: 'promoted',
  promoted: 'promoted',
  slave: 'unpromoted',
  unpromoted: 'unpromoted',
};

/** A resource, or its instance in a role. */
function who({ options }: Sentence, { name, suffix }: Member): string {
  const role = ROLES[(suffix || (options.get('role') ?? options.get(RULE_ROLE) ?? '')).toLowerCase()];
  return role ? `the ${role} ${name}` : name;
}

function place({ host, conditions, joiner }: Sentence): string {
  const one = ({ attribute, operator, value }: Condition) =>
    attribute === 'date'
      ? `the date is ${operator === 'lt' ? 'before' : 'after'} ${value}`
      : `${attribute} ${operatorWords(operator)} ${value}`.trim();
  return conditions.length ? `hosts where ${conditions.map(one).join(` ${joiner} `)}` : host;
}

/** An action that is left out is that of the first member. */
const actionOf = ({ members }: Sentence, { suffix }: Member) => suffix || members[0]?.suffix || 'start';
const begun = (text: string) => text.replace(/^the /, 'The ');

export function inWords(sentence: Sentence): string {
  const { kind, members, options } = sentence;
  const verb = verbs(sentence)[strength(sentence)];
  const all = members.map((one) => who(sentence, one));
  const same = options.has('node-attribute') ? ` (on any host with the same ${options.get('node-attribute')})` : '';
  const actions = members.map((one) => `${actionOf(sentence, one)} ${one.name}`);
  if (kind === 'location') return begun(`${all[0]} ${verb} ${place(sentence)}.`);
  if (kind === 'colocation')
    return begun(isSet(sentence) ? `${names(all)} ${verb}${same}.` : `${all[0]} ${verb} ${all[1]} runs${same}.`);
  return strength(sentence) === 'Serialize'
    ? `Never at the same time: ${names(actions)}.`
    : `First ${actions.join(', then ')} (${verb}).`;
}

function followsFromOrder(sentence: Sentence): string {
  const { members, options } = sentence;
  const [first, last] = [members[0], members.at(-1)].map((one) => ({
    name: one?.name,
    action: one && actionOf(sentence, one),
  }));
  if (strength(sentence) === 'Serialize') return 'The later action waits until the earlier one has finished.';
  const isSymmetrical = !/^(false|no|off|n|0)$/i.test(options.get('symmetrical') ?? '');
  const areStarts = members.every((one) => actionOf(sentence, one) === 'start');
  const back = isSymmetrical
    ? areStarts
      ? 'The resources stop in the reverse order.'
      : 'The opposite actions run in the reverse order.'
    : 'The opposite actions are not ordered.';
  if (strength(sentence) === 'Optional') return `${last?.name} does not depend on ${first?.name}. ${back}`;
  const restarts = areStarts && isSymmetrical ? ` If ${first?.name} restarts, so does ${last?.name}.` : '';
  return `If the cluster cannot ${first?.action} ${first?.name}, it does not ${last?.action} ${last?.name}.${restarts} ${back}`;
}

/** Returns the resource that a constraint names twice with the same role or action, and so relates to itself. */
export function repeatedMember(sentence: Sentence): string | undefined {
  const { kind, members } = sentence;
  const keys = members.map((one) => (kind === 'order' ? `${one.name} ${actionOf(sentence, one)}` : who(sentence, one)));
  return members.find(({ name }, at) => name !== GAP && keys.indexOf(keys[at] ?? '') < at)?.name;
}

/** Says which of two resources gives way to the other. */
function direction(sentence: Sentence): string {
  if (sentence.kind !== 'colocation' || isSet(sentence)) return '';
  const [a, b] = sentence.members.map((one) => who(sentence, one));
  const effects: Record<string, string> = {
    inf: `if ${b} moves, ${a} follows`,
    '100': `if ${b} moves, ${a} may follow`,
    '-100': `if ${b} moves to the host of ${a}, ${a} may leave`,
    '-inf': `if ${b} moves to the host of ${a}, ${a} must leave`,
  };
  const effect = effects[strength(sentence)];
  return effect ? `The rule is one-way: ${b} is placed first, and ${effect}.` : '';
}

/** Describes the effect of a constraint. */
export function follows(sentence: Sentence): string {
  const { kind, members, score } = sentence;
  if (kind === 'order') return followsFromOrder(sentence);
  const [a, b] = members.map((one) => who(sentence, one));
  const all: Record<string, string> = {
    'location inf': `${a} runs there whenever possible, and moves back after a failure. Otherwise ${a} runs on another host.`,
    'location -inf': `${a} does not run there, even if no other host is available.`,
    'colocation inf': isSet(sentence)
      ? `If one resource cannot run, the later ones cannot either. ${a} does not depend on the others.`
      : `If ${b} cannot run, neither can ${a}. ${b} can run without ${a}.`,
    'colocation -inf': isSet(sentence)
      ? 'Each resource needs its own host. With too few hosts, the last ones do not run.'
      : `If only one host is left, ${b} runs there and ${a} does not.`,
  };
  const size = Number.isNaN(Number(score)) ? `The score is each host's ${score}, and` : `The score ${score}`;
  const weighed =
    strength(sentence) === '0'
      ? 'A score of 0 gives no preference.'
      : `${size} is weighed against stickiness and other rules.`;
  const effect = [all[`${kind} ${strength(sentence)}`] ?? weighed, direction(sentence)].join(' ').trim();
  return begun(effect).replace('. the ', '. The ');
}
