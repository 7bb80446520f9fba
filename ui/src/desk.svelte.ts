/** The state of the page: its route, its user, and the pending changes. */
import { api, ApiError } from './api';
import { cluster } from './cluster.svelte';
import type { Item, Kind } from './model/menu';
import { route, type Route } from './model/route';
import { EMPTY, add, older, opposite, read, written, type Draft } from './model/tray';
import type { AboutConsole, Conflict, Outcome, Proposal } from './model/types';

const THEME = 'hafen-theme';
const GIVEN = '#changes=';

class Desk {
  route = $state<Route>(route(location.href));
  user = $state<string | null>(null);
  /** The last session ended without a log-out. */
  hasExpired = $state(false);
  draft = $state<Draft>(EMPTY);
  /** Changes that came with a link. Anybody can write one, so they count only once the user has taken them. */
  offered = $state<Draft>(EMPTY);
  /** The preview of the changes. Missing while it is being computed. */
  outcome = $state<Outcome | null>(null);
  /** Why they cannot be applied, if so. */
  obstacle = $state<string | null>(null);
  /** The change that cannot be made. */
  faulty = $state<number | null>(null);
  conflicts = $state<Conflict[]>([]);
  isApplying = $state(false);
  /** The last try came to nothing, and the next may not. */
  canRetry = $state(false);
  /** The changes that were applied last. The next change clears them. */
  applied = $state<{ words: string; left: string | null; undo: Proposal[] } | null>(null);
  /** The consoles of other hosts, for when this one is gone. */
  others = $state<AboutConsole['others']>([]);
  menu = $state<{ name: string; kind: Kind; x: number; y: number } | null>(null);
  dialog = $state<'find' | 'keys' | null>(null);
  #asked = 0;

  constructor() {
    addEventListener('popstate', () => (this.route = route(location.href)));
    // All tabs of a browser share one list of changes, so that none overwrites another's.
    addEventListener('storage', ({ key, newValue }) => {
      if (key !== this.#key()) return;
      this.draft = read(newValue);
      this.applied = this.outcome = null;
      void this.consider();
    });
    const prefersDark = matchMedia('(prefers-color-scheme: dark)');
    const turn = () => this.#turn(localStorage.getItem(THEME) ?? (prefersDark.matches ? 'dark' : 'light'));
    prefersDark.addEventListener('change', turn);
    turn();
  }

  #turn(theme: string): void {
    document.documentElement.dataset['theme'] = theme;
  }

  go(address: string, replace = false, toTop = true): void {
    history[replace ? 'replaceState' : 'pushState'](null, '', address);
    this.route = route(location.href);
    this.menu = this.dialog = null;
    if (toTop) scrollTo(0, 0);
  }

  turnTheme(): void {
    const theme = document.documentElement.dataset['theme'] === 'dark' ? 'light' : 'dark';
    localStorage.setItem(THEME, theme);
    this.#turn(theme);
  }

  /** Somebody is logged in: the changes that they had in mind are there again. */
  begin(user: string): void {
    this.user = user;
    this.draft = read(localStorage.getItem(this.#key()));
    this.offered = this.#handedOver();
    api
      .about()
      .then((about) => (this.others = about.others))
      .catch(() => undefined);
    cluster.listen(() => this.leave());
    void this.consider();
  }

  /** The session is over. */
  leave(): void {
    cluster.stop();
    if (this.user) this.hasExpired = true;
    this.user = this.applied = this.outcome = this.obstacle = null;
    const here = location.pathname + location.search + location.hash;
    if (this.route.page !== 'login') this.go(`/login?next=${encodeURIComponent(here)}`, true);
  }

  async logOut(): Promise<void> {
    await api.logOut().catch(() => undefined);
    this.leave();
    this.hasExpired = false;
  }

  #key(): string {
    return `hafen-changes-${this.user}`;
  }

  /** The console of another host gives the changes along. */
  #handedOver(): Draft {
    const { hash, pathname, search } = location;
    if (!hash.startsWith(GIVEN)) return EMPTY;
    history.replaceState(null, '', pathname + search);
    return read(decodeURIComponent(hash.slice(GIVEN.length)));
  }

  /** Ends the offer. Its conflicts count as open, whatever the link says. */
  answerOffer(isTaken: boolean): void {
    const { proposals, since } = this.offered;
    this.offered = EMPTY;
    if (isTaken && since) this.proposeSince(since, ...proposals);
    else if (isTaken) this.propose(...proposals);
  }

  /** The same page at another host, with the same changes. */
  at(url: string): string {
    const given = this.draft.proposals.length ? GIVEN + encodeURIComponent(written(this.draft)) : '';
    return url.replace(/\/$/, '') + location.pathname + location.search + given;
  }

  #keep(): void {
    if (this.draft.proposals.length) localStorage.setItem(this.#key(), written(this.draft));
    else localStorage.removeItem(this.#key());
  }

  /** Puts changes to the others. */
  propose(...added: Proposal[]): void {
    this.#set(add(this.draft.proposals, ...added));
  }

  /** The same for a change that was thought of with an earlier version: what others have changed since is not overwritten. */
  proposeSince(version: string, ...added: Proposal[]): void {
    this.draft = { ...this.draft, since: older(this.draft.since, version) };
    this.propose(...added);
  }

  exchange(old: Proposal, other: Proposal): void {
    this.#set(this.draft.proposals.map((one) => (one === old ? other : one)));
  }

  /** Does what an item of a menu says. */
  choose({ why, proposal, href }: Item): void {
    if (why) return;
    this.menu = null;
    if (proposal) this.propose(proposal);
    if (href) this.go(href);
  }

  withdraw(...gone: Proposal[]): void {
    this.#set(this.draft.proposals.filter((one) => !gone.includes(one)));
  }

  #set(proposals: Proposal[]): void {
    const since = this.draft.since ?? cluster.view?.about.version ?? null;
    this.draft = proposals.length ? { ...this.draft, proposals, since } : EMPTY;
    this.applied = this.outcome = null;
    this.conflicts = [];
    this.faulty = null;
    this.#keep();
    void this.consider();
  }

  /** Lets these changes win over those of another user to the same object. */
  settle(id: string): void {
    this.draft = { ...this.draft, settled: [...this.draft.settled, id] };
    this.#keep();
    void this.consider();
  }

  /** Asks what the changes would lead to now. */
  async consider(): Promise<void> {
    const asked = ++this.#asked;
    const { proposals } = this.draft;
    if (proposals.length === 0) {
      this.#take(null, null);
      return;
    }
    try {
      const outcome = await api.consider(this.draft);
      if (asked === this.#asked) this.#take(outcome, null);
    } catch (error) {
      if (asked === this.#asked) this.#take(null, error);
    }
  }

  #take(outcome: Outcome | null, error: unknown): void {
    if (error instanceof ApiError && error.status === 401) return this.leave();
    const refusal = error instanceof ApiError ? error.refusal : {};
    // A host that is busy or briefly away has not refused, so the last preview stays valid.
    this.canRetry = error instanceof ApiError && [0, 502, 503, 504].includes(error.status);
    if (!this.canRetry) this.outcome = outcome ?? refusal.outcome ?? null;
    this.obstacle = error instanceof Error ? error.message : null;
    this.faulty = refusal.proposal ?? null;
    this.conflicts = refusal.conflicts ?? [];
  }

  /** Makes the changes. `stops`: how many resources they stop, in the words of who applies them. */
  async apply(stops?: number, force = false): Promise<void> {
    const { outcome, draft } = this;
    if (!outcome || this.isApplying || cluster.isCutOff) return;
    this.isApplying = true;
    try {
      const confirmed = stops === undefined ? {} : { stops };
      const { version, left, outcome: made } = await api.apply({ ...draft, seen: outcome.seen, force, ...confirmed });
      // Keep the changes that were added meanwhile.
      const rest = this.draft.proposals.filter((one) => !draft.proposals.includes(one));
      this.#set(rest);
      this.applied = {
        words: made.changes.map((one) => one.words).join(' · '),
        left: left ?? null,
        undo: opposite(draft.proposals, made, version),
      };
    } catch (error) {
      this.#take(null, error);
      // The outcome has changed, so the user must review it again.
      if (error instanceof ApiError && error.refusal.kind === 'outcome') void this.consider();
    } finally {
      this.isApplying = false;
    }
  }
}

export const desk = new Desk();
