/** The VMs that are about to be migrated, with the answer of each host. */
import { api, ApiError } from './api';
import { cluster } from './cluster.svelte';
import { isLarge } from './model/board';
import type { NextFailure, Outcome, Place, Proposal, MovePreview, SharedPlace } from './model/types';

export interface Answer {
  place: Place;
  /** The preview for one VM. Null while it is being computed. */
  preview: MovePreview | null;
  /** The preview for several VMs together, */
  shared: (SharedPlace & { outcome: Outcome | null }) | null;
  /** and why they would go back by themselves, if so. */
  leaves: string | null;
  /** The effect of the next failure after the move. */
  next: NextFailure | null;
  error: string | null;
}

function plain(place: Place, shared: SharedPlace | null = null): [string, Answer] {
  const more = { preview: null, leaves: null, next: null, error: null };
  return [place.host, { place, shared: shared && { ...shared, outcome: null }, ...more }];
}

/** A host as a place for several: who cannot go there keeps the others from nothing. */
function ofSeveral(shared: SharedPlace): [string, Answer] {
  const { host, here, fit, stay } = shared;
  const obstacles = fit.length ? [] : stay.flatMap(({ why }) => why);
  return plain({ host, runs_here: here.length > 0 && fit.length + stay.length === 0, obstacles }, shared);
}

class Moving {
  names = $state<readonly string[]>([]);
  /** The answers, by host. */
  answers = $state<Record<string, Answer>>({});
  over = $state<string | null>(null);
  isDragged = $state(false);
  /** Lifetime of the constraint for VMs that would not stay by themselves. */
  until = $state('8h');
  error = $state<string | null>(null);
  /** The address to return to. */
  back = $state('/');
  #asked = 0;
  /** The move for which a question is under way. */
  #asking = 0;

  /** In a large cluster each answer is expensive: only the chosen host is asked for details, and not about the next failure. */
  isBrief = $derived(!!cluster.view && isLarge(cluster.view));

  /** A short name for the VMs being moved. */
  name = $derived(this.names.length > 1 ? `${this.names.length} VMs` : (this.names[0] ?? null));

  /** The possible destinations, in the order of the hosts. */
  possible = $derived(
    Object.values(this.answers)
      .filter(({ place, preview }) => !place.runs_here && place.obstacles.length === 0 && preview?.answer !== 'no')
      .map(({ place }) => place.host),
  );

  async begin(names: readonly string[], isDragged = false): Promise<void> {
    if (this.names.join() === names.join()) return;
    const asked = ++this.#asked;
    Object.assign(this, { names, answers: {}, over: null, isDragged, error: null });
    try {
      const [first = ''] = names;
      const places =
        names.length > 1
          ? (await api.placesTogether(names)).map(ofSeveral)
          : (await api.places(first)).map((place) => plain(place));
      if (this.#asked !== asked) return;
      this.answers = Object.fromEntries(places);
      this.over ??= this.possible[0] ?? null;
    } catch (error) {
      if (this.#asked === asked) this.error = error instanceof Error ? error.message : String(error);
      return;
    }
    await this.#askAll();
  }

  /** Chooses the host whose answer is wanted first. */
  point(host: string | null): void {
    if (host === this.over) return;
    this.over = host;
    void this.#askAll();
  }

  /** Whether a host's answer is complete enough to act on. It must say whether the VMs need a constraint to stay. */
  hasAnswered(host: string): boolean {
    const answer = this.answers[host];
    return !!answer && !!(answer.preview ?? answer.shared?.outcome ?? answer.error);
  }

  /** Asks for the missing details, one question at a time. */
  async #askAll(): Promise<void> {
    const asked = this.#asked;
    if (this.#asking === asked) return;
    this.#asking = asked;
    for (let host = this.#due(); host && this.#asked === asked; host = this.#due()) await this.#ask(host);
    if (this.#asking === asked) this.#asking = 0;
  }

  /** Picks the next host to ask about. The host under the pointer comes first, and previews come before next failures. */
  #due(): string | null {
    const isDue = (host: string, isWhole: boolean) => {
      const answer = this.answers[host];
      return !!answer && !answer.error && (!(answer.preview ?? answer.shared?.outcome) || (isWhole && !answer.next));
    };
    const { over, possible } = this;
    if (over && possible.includes(over) && isDue(over, !this.isBrief)) return over;
    if (this.isBrief) return null;
    return possible.find((host) => isDue(host, false)) ?? possible.find((host) => isDue(host, true)) ?? null;
  }

  async #ask(host: string): Promise<void> {
    const answer = this.answers[host];
    const [name = ''] = this.names;
    if (!answer) return;
    try {
      if (answer.preview ?? answer.shared?.outcome) {
        answer.next = await api.nextFailure({ proposals: this.proposals(host), since: null });
      } else if (answer.shared) {
        answer.shared.outcome = await this.#together(host, answer);
      } else {
        answer.preview = await api.preview(name, host);
      }
    } catch (error) {
      answer.error = error instanceof Error ? error.message : String(error);
    }
  }

  /** Previews all moves at once. VMs that would not stay are previewed again with a constraint. */
  async #together(host: string, answer: Answer): Promise<Outcome> {
    const consider = () => api.consider({ proposals: this.proposals(host), since: null });
    try {
      return await consider();
    } catch (error) {
      if (!(error instanceof ApiError) || error.refusal.kind !== 'would-leave') throw error;
      answer.leaves = error.message;
      return await consider();
    }
  }

  /** The changes that move to a host all VMs that can go there. */
  proposals(host: string): Proposal[] {
    const answer = this.answers[host];
    const isHeld = answer?.leaves || answer?.preview?.leaves.length;
    const names = answer?.shared?.fit ?? this.names;
    return names.map((resource) => ({ change: 'move', resource, host, ...(isHeld ? { until: this.until } : {}) }));
  }

  /** The memory that they would take there; of all, where none can go. */
  mib(host: string): number {
    const fit = this.answers[host]?.shared?.fit;
    const names = fit?.length ? fit : this.names;
    return names.reduce((sum, name) => sum + (cluster.view?.machines[name]?.memory_mib ?? 0), 0);
  }

  /** Goes to the next possible host, or to the one before. */
  step(by: 1 | -1): void {
    const all = this.possible;
    const at = this.over ? all.indexOf(this.over) : -1;
    this.point(all[(at + by + all.length) % all.length] ?? null);
  }

  end(): void {
    this.#asked += 1;
    this.names = [];
    this.over = null;
    this.answers = {};
    this.isDragged = false;
  }
}

export const moving = new Moving();
