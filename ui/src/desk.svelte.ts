/** The state of the page: its route, its user, and the batch of changes. */
import { actions } from './actions.svelte';
import { api } from './api';
import { cluster } from './cluster.svelte';
import { evacuate, reboot, rebalance, shutDownCluster } from './hostActions';
import { actionFor } from './model/action';
import type { Item, Kind } from './model/menu';
import { route, type Route } from './model/route';
import { EMPTY, add, older, read, written, type Draft } from './model/tray';
import type { AboutConsole, Proposal } from './model/types';
import { Preview } from './preview.svelte';
import { runs } from './runs.svelte';

const THEME = 'hafen-theme';
const GIVEN = '#changes=';

class Desk {
  route = $state<Route>(route(location.href));
  user = $state<string | null>(null);
  /** The last session ended without a log-out. */
  hasExpired = $state(false);
  /** The batch. */
  draft = $state<Draft>(EMPTY);
  /** Changes that came with a link. Anybody can write one, so they count only once the user has taken them. */
  offered = $state<Draft>(EMPTY);
  readonly preview = new Preview(
    () => this.draft,
    () => this.leave(),
  );
  /** The run of the batch that was applied last. The next change clears it. */
  run = $state<number | null>(null);
  about = $state.raw<AboutConsole | null>(null);
  menu = $state<{ name: string; kind: Kind; x: number; y: number } | null>(null);
  dialog = $state<'find' | 'keys' | 'tree' | null>(null);
  #aboutLoaded: Promise<void> = Promise.resolve();
  /** The server's build of the pages when this one was loaded. */
  #build: string | undefined;

  constructor() {
    addEventListener('popstate', () => (this.route = route(location.href)));
    // All tabs of a browser share one list of changes, so that none overwrites another's.
    addEventListener('storage', ({ key, newValue }) => {
      if (key !== this.#key()) return;
      this.draft = read(newValue);
      this.#changed();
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

  loadAbout(): void {
    this.#aboutLoaded = api.about().then(
      (about) => {
        this.about = about;
        this.#build ??= about.build;
      },
      () => undefined,
    );
  }

  /** Whether the server was updated since this page was loaded. An update ends the session, so each log-in checks it. */
  async isOutdated(): Promise<boolean> {
    await this.#aboutLoaded;
    return this.about?.build !== this.#build;
  }

  /** Begins a session, and restores the user's batch. */
  begin(user: string): void {
    this.user = user;
    this.draft = read(localStorage.getItem(this.#key()));
    this.offered = this.#handedOver();
    this.loadAbout();
    cluster.listen(() => this.leave());
    this.#changed();
  }

  /** The session is over. */
  leave(): void {
    cluster.stop();
    if (this.user) this.hasExpired = true;
    this.user = this.run = null;
    this.preview.reset();
    actions.close();
    runs.all = [];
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

  /** Adds changes to the batch. */
  propose(...added: Proposal[]): void {
    this.#set(add(this.draft.proposals, ...added));
  }

  /** Adds changes that are based on an earlier version, so that later changes to the same objects are conflicts. */
  proposeSince(version: string, ...added: Proposal[]): void {
    this.draft = { ...this.draft, since: older(this.draft.since, version) };
    this.propose(...added);
  }

  exchange(old: Proposal, other: Proposal): void {
    this.#set(this.draft.proposals.map((one) => (one === old ? other : one)));
  }

  /** Opens the dialog or the page of a menu item. */
  choose({ why, action, proposal, command, href }: Item): void {
    if (why) return;
    this.menu = this.dialog = null;
    const chosen = action ?? (proposal && actionFor(proposal));
    if (chosen) actions.open(chosen);
    else if (command?.name === 'evacuate') evacuate(command.host);
    else if (command?.name === 'reboot') reboot(command.host);
    else if (command?.name === 'rebalance') rebalance();
    else if (command?.name === 'shut-down-cluster' && cluster.view) shutDownCluster(cluster.view);
    else if (href) this.go(href);
  }

  withdraw(...gone: Proposal[]): void {
    this.#set(this.draft.proposals.filter((one) => !gone.includes(one)));
  }

  #set(proposals: Proposal[]): void {
    const since = this.draft.since ?? cluster.view?.about.version ?? null;
    this.draft = proposals.length ? { ...this.draft, proposals, since } : EMPTY;
    this.#keep();
    this.#changed();
  }

  #changed(): void {
    if (this.draft.proposals.length) this.run = null;
    this.preview.reset();
    void this.preview.refresh();
  }

  /** Lets the batch overwrite another change to the same object. */
  settle(id: string): void {
    this.draft = { ...this.draft, settled: [...this.draft.settled, id] };
    this.#keep();
    this.#changed();
  }

  async applyBatch(): Promise<void> {
    const { proposals } = this.draft;
    const title = this.preview.outcome?.changes.map((one) => one.words).join(' · ') ?? '';
    const accepted = await this.preview.apply();
    if (!accepted) return;
    // Keep the changes that another tab has added meanwhile.
    const applied = proposals.map((one) => JSON.stringify(one));
    this.#set(this.draft.proposals.filter((one) => !applied.includes(JSON.stringify(one))));
    this.run = runs.begin(title, accepted);
  }
}

export const desk = new Desk();
