/** A problem in sentences: the cause in a few words, then the rest. */
import { names } from './format';
import type { Problem } from './types';

/** A longer cause is bold only up to its first pause. */
const CAUSE_MAXIMUM = 90;

function ended(text: string): string {
  return !text || /[.!?]$/.test(text) ? text : `${text}.`;
}

/** A move removes its own constraint within this time after the cluster has settled. */
const MOVE_ENDS_MS = 3_000;

/** Leaves out the constraints of moves that are under way. A new one is shown once it has outlasted the cluster's work. */
export class WithoutMoves {
  /** The last time at which each cause may have belonged to a move. Null until the first call. */
  #busy: Map<string, number> | null = null;

  filter(problems: readonly Problem[], isAtWork: boolean, now: number): Problem[] {
    const busy = new Map<string, number>();
    for (const { cause } of problems.filter(({ kind }) => kind === 'move')) {
      const last = this.#busy?.get(cause) ?? (this.#busy || isAtWork ? now : -Infinity);
      busy.set(cause, isAtWork && now - last < MOVE_ENDS_MS ? now : last);
    }
    this.#busy = busy;
    return problems.filter(({ cause }) => now - (busy.get(cause) ?? -Infinity) >= MOVE_ENDS_MS);
  }
}

export function inSentences(problem: Problem): { cause: string; rest: string[] } {
  const { cause, why, holds_up: held } = problem;
  // A long remark in brackets becomes a sentence of its own.
  const remark = cause.length > CAUSE_MAXIMUM ? / \(([^()]{40,})\)/.exec(cause) : null;
  const text = remark ? cause.replace(remark[0], '') : cause;
  const pause = cause.length > CAUSE_MAXIMUM ? /[.:;] /.exec(text) : null;
  const head = pause ? text.slice(0, pause.index) : text;
  const tail = pause ? text.slice(pause.index + 2) : '';
  // Commands are for a terminal; where there is a button or a page for it, that is enough.
  const hasStep = problem.proposal || problem.acknowledges || problem.asks_about;
  const down = held.length ? `Affected: ${names(held)}` : '';
  const rest = [remark?.[1] ?? '', tail, why, down, hasStep ? '' : problem.fix];
  return { cause: head, rest: rest.filter(Boolean).map(ended) };
}
