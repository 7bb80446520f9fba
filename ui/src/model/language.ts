/** The crm language as far as forms need it: statements, their words and their values. The server validates them. */

/** Stands for a value that the server does not show. It stays as it is. */
export const HIDDEN = '******';
/** Stands for a secret that was typed and is kept in memory only. The server refuses it. */
export const DROPPED = '??????';
/** A gap that is not filled yet. */
export const GAP = '?';

/** Marks the two resources of a constraint as a resource set. */
export const SET_MARK = '_rsc_set_';

export interface Word {
  /** The source text. */
  raw: string;
  /** Without its quotes. */
  text: string;
  /** Of `name=value`. */
  name?: string;
  value?: string;
}

export interface Statement {
  words: Word[];
  /** The offsets of its comments, its start and its end. */
  lead: number;
  start: number;
  end: number;
}

const CONTINUED = String.raw`\\[ \t\r]*\n`;
const QUOTED = String.raw`"(?:\\[\s\S]|[^"\\\n])*"?|'[^'\n]*'?`;
const WORD = String.raw`(?:${QUOTED}|(?!${CONTINUED})\\.|[^\s"'\\])+`;
const TOKEN = new RegExp(`${CONTINUED}|\\n|${WORD}`, 'g');
const COMMENT = new RegExp(`(?:${CONTINUED}|[^\\n])*`, 'y');

function unquoted(raw: string): string {
  const plain = (part: string) =>
    part.startsWith('"')
      ? part.replace(/^"|"$/g, '').replace(/\\(["\\])|\\[ \t\r]*\n/g, '$1')
      : part.startsWith("'")
        ? part.replace(/^'|'$/g, '')
        : part.slice(1);
  return raw.replace(new RegExp(`${QUOTED}|\\\\.`, 'g'), plain);
}

function read(raw: string): Word {
  const name = /^([^"'\\=]+)=/.exec(raw)?.[1];
  return { raw, text: unquoted(raw), ...(name && { name, value: unquoted(raw.slice(name.length + 1)) }) };
}

const quoted = (text: string) => `"${text.replace(/["\\]/g, '\\$&')}"`;

export const word = (text: string): Word => read(/^[^\s"'\\=]+$/.test(text) ? text : quoted(text));
export const pair = (name: string, value: string): Word =>
  read(`${name}=${/^[\w.-]+$/.test(value) ? value : quoted(value)}`);

export function statements(text: string): Statement[] {
  const all: Statement[] = [];
  const token = new RegExp(TOKEN);
  let open: Statement | undefined;
  let lead: number | undefined;
  for (let found = token.exec(text); found; found = token.exec(text)) {
    const [raw] = found;
    if (raw === '\n') open = undefined;
    else if (/^\\\s*$/.test(raw)) continue;
    else if (!open && raw.startsWith('#')) {
      lead ??= found.index;
      COMMENT.lastIndex = found.index;
      token.lastIndex = found.index + (COMMENT.exec(text)?.[0].length ?? raw.length);
    } else {
      if (!open) all.push((open = { words: [], lead: lead ?? found.index, start: found.index, end: 0 }));
      lead = undefined;
      open.words.push(read(raw));
      open.end = token.lastIndex;
    }
  }
  return all;
}

export const parse = (text: string): Word[] => statements(text)[0]?.words ?? [];
export const kindOf = (words: readonly Word[]): string => words[0]?.text ?? '';

export const OPTIONS = ['property', 'rsc_defaults', 'op_defaults'];
export const CONSTRAINTS = ['location', 'colocation', 'order', 'rsc_ticket'];
export const RESOURCES = ['primitive', 'group', 'clone', 'ms', 'master', 'bundle'];

/** The name under which the server knows a statement's object. */
export function idOf(words: readonly Word[]): string {
  const [kind, second = '', third = ''] = words.map((one) => one.text);
  const attribute = (name: string) => words.find((one) => one.name === name)?.value?.replace(/\/?>.*/, '');
  if (kind === 'fencing_topology' || second === '<fencing-level') return 'fencing_topology';
  if (kind === 'xml') return attribute(second === '<node' ? 'uname' : 'id') ?? '';
  if (kind === 'node') return (/:$|^\$id=/.test(second) ? third : second).replace(/:\w+$/, '');
  if (OPTIONS.includes(kind ?? '')) return attribute('$id') ?? /^([^=]+):$/.exec(second)?.[1] ?? kind ?? '';
  return second;
}

/** The words that begin a part of a statement, in their order. */
const PARTS = ['params', 'attributes', 'meta', 'utilization', 'operations', 'op', 'op_params', 'op_meta'];

/** The head of a statement, and its parts. */
export function parts(words: readonly Word[]): Word[][] {
  const all: Word[][] = [[]];
  words.forEach((one, at) => {
    // A primitive's parameters need no word before them.
    const isParameter = all.length === 1 && kindOf(words) === 'primitive' && one.name && one.name !== 'description';
    if (at > 1 && PARTS.includes(one.raw)) all.push([]);
    else if (at > 2 && isParameter) all.push([word('params')]);
    all.at(-1)?.push(one);
  });
  return all;
}

/** The first part of a kind that has no rule and no score; '' is the head. */
function plain(all: readonly Word[][], part: string): Word[] | undefined {
  return part ? all.find((one) => kindOf(one) === part && one.slice(1).every(({ name }) => name)) : all[0];
}

export function pairsOf(words: readonly Word[]): Map<string, string> {
  const pairs = words.filter(({ name }) => name && !name.startsWith('$'));
  return new Map(pairs.map(({ name = '', value = '' }) => [name, value]));
}

export const values = (words: readonly Word[], part: string) => pairsOf(plain(parts(words), part) ?? []);

/** Sets a value among words; an empty one is taken out. */
export function withPair(words: readonly Word[], name: string, value: string): Word[] {
  const made = value ? [pair(name, value)] : [];
  const at = words.findIndex((one) => one.name === name);
  return at < 0 ? [...words, ...made] : words.toSpliced(at, 1, ...made);
}

export function withValue(words: readonly Word[], part: string, name: string, value: string): Word[] {
  const all = parts(words);
  let found = plain(all, part);
  if (!found) {
    const later = all.findIndex((one, at) => at > 0 && PARTS.indexOf(kindOf(one)) > PARTS.indexOf(part));
    all.splice(later < 0 ? all.length : later, 0, (found = [word(part)]));
  }
  const changed = withPair(found, name, value);
  return all.flatMap((one) => (one !== found ? one : part && changed.length === 1 ? [] : changed));
}

export function print(words: readonly Word[]): string {
  const kind = kindOf(words);
  const breaks = (one: Word, at: number) =>
    at > 1 && (OPTIONS.includes(kind) ? !!one.name : [...PARTS, 'rule', 'read', 'write', 'deny'].includes(one.raw));
  return words.map((one, at) => (at === 0 ? '' : breaks(one, at) ? ' \\\n  ' : ' ') + one.raw).join('');
}

/** The text with other words for some statements. One without words goes, with its comments. */
export function rewritten(text: string, change: (words: Word[], at: number) => readonly Word[]): string {
  return statements(text).reduceRight((made, { words, lead, start, end }, at) => {
    const next = change(words, at);
    if (next.length === 0) return made.slice(0, lead) + made.slice(end).replace(/^\n/, '');
    return print(next) === print(words) ? made : made.slice(0, start) + print(next) + made.slice(end);
  }, text);
}

/** The resources that a group, clone or constraint names. */
export function named(words: readonly Word[]): string[] {
  const kind = kindOf(words);
  const head = parts(words)[0]?.slice(2) ?? [];
  if (kind === 'primitive' || ![...RESOURCES, ...CONSTRAINTS].includes(kind)) return [];
  const end = kind === 'location' ? head.findIndex(({ raw }) => raw === 'rule' || raw.endsWith(':')) : -1;
  const names = head
    .slice(0, end < 0 ? undefined : end)
    .filter(({ name, raw }) => !name && raw !== SET_MARK && !/:$|^[[\](){}]$/.test(raw));
  return names.map(({ text }) => text.replace(/:\w+$/, ''));
}

/** The text with another name for an object, wherever it is named. */
export function renamed(text: string, old: string, name: string): string {
  return rewritten(text, (words) => {
    if (idOf(words) === old) return words.with(1, word(name));
    const at = named(words).includes(old)
      ? words.findIndex((one, at) => at > 1 && one.text.replace(/:\w+$/, '') === old)
      : -1;
    return at < 0 ? words : words.with(at, word(name + (words[at]?.text.slice(old.length) ?? '')));
  });
}

/** The same names as the server's. */
const SECRET =
  /passw|passphrase|secret|private_?key|^(pass|pwd|community|token|api_?key|userpass|pin)$|_(pass|pwd|token)$/i;

export function withoutSecrets(text: string, mask = DROPPED): string {
  const isOpen = ({ name = '', value }: Word) => SECRET.test(name) && value && value !== HIDDEN;
  return rewritten(text, (words) => words.map((one) => (isOpen(one) ? pair(one.name ?? '', mask) : one)));
}

/** A set of options that loses none, as a statement of only its new values. Others may then change the rest. */
function changedOptions(original: string, words: readonly Word[]): string | undefined {
  if (!OPTIONS.includes(kindOf(words))) return undefined;
  const old = statements(original).find((one) => idOf(one.words) === idOf(words))?.words ?? [];
  const [before, after] = [pairsOf(old), pairsOf(words)];
  const isPlain = [old, words].every((all) => all.slice(2).every(({ name }) => name));
  const left = words.filter(({ name = '', value }, at) => at === 0 || !after.has(name) || before.get(name) !== value);
  const isAdding =
    isPlain && before.size > 0 && [...before.keys()].every((name) => after.has(name)) && pairsOf(left).size > 0;
  return isAdding ? left.map(({ raw }) => raw).join(' ') : undefined;
}

/**
 * What an edit has changed, or null. Objects that are as they were become empty lines: so a large configuration is small to send, others may change the
 * rest meanwhile, and mistakes keep their line numbers.
 */
export function edit(original: string, text: string): { text: string; replaces: string[] } | null {
  const isEmpty = ({ words }: Statement) => OPTIONS.includes(kindOf(words)) && !words.some(({ name }) => name);
  const meanings = (source: string) => {
    const all = new Map<string, string>();
    for (const { words, lead, start } of statements(source).filter((one) => !isEmpty(one))) {
      all.set(idOf(words), (all.get(idOf(words)) ?? '') + source.slice(lead, start) + print(words));
    }
    return all;
  };
  const [before, after] = [meanings(original), meanings(text)];
  const isSame = (id: string) => before.get(id) === after.get(id);
  const changed = new Map(statements(text).map(({ words }) => [idOf(words), changedOptions(original, words)]));
  const replaces = [...before.keys()].filter((id) => !isSame(id) && !changed.get(id));
  const left = statements(text).reduceRight((made, one) => {
    const [id, lines] = [idOf(one.words), made.slice(one.lead, one.end).replace(/[^\n]+/g, '')];
    const kept = isEmpty(one) || isSame(id) ? '' : changedOptions(original, one.words);
    return kept === undefined || (kept && !changed.get(id))
      ? made
      : made.slice(0, one.lead) + kept + lines + made.slice(one.end);
  }, text);
  return replaces.length || statements(left).length ? { text: left.trimEnd(), replaces } : null;
}

/** An id that no object has. */
export function freeId(wanted: string, taken: readonly string[]): string {
  const id = wanted.replace(/[^\w.-]+/g, '-').replace(/^(?![a-z_])/i, '_');
  const all = [id, ...taken.map((_, at) => `${id}-${at + 2}`)];
  return all.find((one) => !taken.includes(one)) ?? id;
}

/** The agent of a primitive, in full. */
export function agentOf(words: readonly Word[]): string {
  const agent = words[2]?.text ?? '';
  return /^[\w.-]+$/.test(agent) ? `ocf:heartbeat:${agent}` : agent.replace(/^ocf:(?=[^:]+$)/, 'ocf:heartbeat:');
}

export const isDevice = (words: readonly Word[]) =>
  kindOf(words) === 'primitive' && agentOf(words).startsWith('stonith:');

/** Statements as guides print them: without prompts, `crm configure`, the commands around them, and remarks at the end of a line. */
export function pasted(text: string): string {
  return text
    .replace(/\r\n?/g, '\n')
    .replace(/(?<=\s)[–−](?=(inf\w*|\d+):)/gi, '-')
    .replace(
      /^[ \t]*(?:crm\([^)\n]*\)\w*#[ \t]*|(?:\S*[#$>][ \t]+|\S+[ \t]+[#$][ \t]+)?(?:sudo +)?(?:hafen +)?crm +(?:-\w+ +)*configure[ \t]+(?=\S))/gm,
      '',
    )
    .replace(
      /^[ \t]*(?:(?:\S*[#$] +)?(?:sudo +)?crm(?: configure)?|configure|commit|verify|show|end|up|quit|bye|exit)[ \t]*(?:\n|$)/gm,
      '',
    )
    .replace(new RegExp(String.raw`${QUOTED}|^[ \t]*#.*|([ \t]+#(?: .*)?$)`, 'gm'), (all, remark) =>
      remark ? '' : all,
    );
}

export const isMachine = (words: readonly Word[]) =>
  kindOf(words) === 'primitive' &&
  /^ocf:(hafen:(qemu|libvirt|xen)|heartbeat:(Xen|VirtualDomain))$/.test(agentOf(words));
