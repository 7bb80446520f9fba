/** The draft of an editor. The forms and the text field are two views of one text. */
import { createContext } from 'svelte';

import { api } from '../api';
import {
  DROPPED,
  edit,
  freeId,
  idOf,
  kindOf,
  named,
  pair,
  renamed,
  RESOURCES,
  rewritten,
  statements,
  withoutSecrets,
  type Word,
} from '../model/language';
import { nameFor, sentenceOf, wordsOf } from '../model/sentences';
import type { Agent, Proposal, Vocabulary } from '../model/types';

let vocabulary: Promise<Vocabulary> | undefined;
const agents: Partial<Record<string, Promise<Agent>>> = {};

/** Metadata that is cached until the page is reloaded. A failed request is not cached. */
export const known = {
  vocabulary(): Promise<Vocabulary> {
    (vocabulary ??= api.vocabulary()).catch(() => (vocabulary = undefined));
    return vocabulary;
  },
  agent(name: string): Promise<Agent> {
    const found = (agents[name] ??= api.agent(name));
    found.catch(() => (agents[name] = undefined));
    return found;
  },
};

export class Draft {
  text = $state('');
  /** Secrets that were typed in forms, by object and name. The text has only a mark for them. */
  secrets = $state<Record<string, string>>({});
  /** The errors and warnings of the last preview. */
  notes = $state<string[]>([]);
  readonly original: string;
  /** The version of the configuration when the editor was opened. */
  readonly version: string;
  /** The objects that are not edited. */
  readonly #others: Word[][];
  readonly #key = `hafen-draft-${location.pathname}${location.search}`;

  statements = $derived(statements(this.text).map(({ words }) => words));

  /** `original` is the part of `whole` that is edited. Edits from before a reload or a log-in are restored. */
  constructor(whole: { text: string; version: string }, original: string, seed: string) {
    const kept = JSON.parse(sessionStorage.getItem(this.#key) ?? 'null') as Pick<
      Draft,
      'original' | 'text' | 'version'
    > | null;
    this.original = kept?.original ?? original;
    this.version = kept?.version ?? whole.version;
    this.text = kept?.text ?? original + seed;
    const own = statements(this.original).map(({ words }) => idOf(words));
    this.#others = statements(whole.text)
      .map(({ words }) => words)
      .filter((words) => !own.includes(idOf(words)));
  }

  get objects(): Word[][] {
    return [...this.#others, ...this.statements];
  }

  ids(isWanted: (words: Word[]) => boolean = () => true): string[] {
    return this.objects.filter(isWanted).map(idOf).filter(Boolean);
  }

  /** The resources that a constraint can name: a clone, but not its members. */
  get resources(): string[] {
    const within = (isHolder: (words: Word[]) => boolean) => this.objects.filter(isHolder).flatMap(named);
    const cloned = within((words) => ['clone', 'ms', 'master'].includes(kindOf(words)));
    cloned.push(...within((words) => kindOf(words) === 'group' && cloned.includes(idOf(words))));
    return this.ids((words) => RESOURCES.includes(kindOf(words)) && !cloned.includes(idOf(words))).sort();
  }

  isNew(id: string): boolean {
    return !statements(this.original).some(({ words }) => idOf(words) === id);
  }

  /** The statements that are new or changed. */
  get changed(): Word[][] {
    return statements(this.proposal?.text ?? '').map(({ words }) => words);
  }

  /** Null while nothing is changed. */
  get proposal(): Extract<Proposal, { change: 'configure' }> | null {
    const typed = (id: string, one: Word) => (one.value === DROPPED && this.secrets[`${id} ${one.name}`]) || undefined;
    const filled = rewritten(this.text, (words) =>
      words.map((one) => (typed(idOf(words), one) ? pair(one.name ?? '', typed(idOf(words), one) ?? '') : one)),
    );
    const made = edit(this.original, filled);
    return made && { change: 'configure', ...made };
  }

  write(text: string): void {
    this.text = text;
    try {
      sessionStorage.setItem(
        this.#key,
        JSON.stringify({ original: this.original, text: withoutSecrets(text), version: this.version }),
      );
    } catch {
      // The storage is full. The draft is still in memory.
    }
  }

  /** No words delete the statement. */
  set(at: number, words: readonly Word[]): void {
    this.write(rewritten(this.text, (old, place) => (place === at ? words : old)));
  }

  add(statement: string): void {
    this.write(`${this.text.trimEnd()}\n${statement}`);
  }

  rename(old: string, name: string): void {
    const moved = (key: string) => (key.startsWith(`${old} `) ? name + key.slice(old.length) : key);
    this.secrets = Object.fromEntries(Object.entries(this.secrets).map(([key, value]) => [moved(key), value]));
    const before = this.statements.map(sentenceOf);
    // The id of a new constraint follows, unless somebody has typed it.
    const followed = (words: Word[], at: number) => {
      const [was, is] = [before[at], sentenceOf(words)];
      return was && is && this.isNew(was.id) && was.id === nameFor(was)
        ? wordsOf({
            ...is,
            id: freeId(
              nameFor(is),
              this.ids((one) => idOf(one) !== is.id),
            ),
          })
        : words;
    };
    this.write(rewritten(renamed(this.text, old, name), followed));
  }

  forget(): void {
    sessionStorage.removeItem(this.#key);
  }
}

export const [getDraft, setDraft] = createContext<Draft>();
