/** The actions that were run from this page, each followed to its outcome. */
import { advanced, begun, type Run } from './model/run';
import type { View } from './model/types';
import { tasks } from './tasks.svelte';

/** Limit of remembered actions. */
const RUNS_MAXIMUM = 20;

class Runs {
  /** Newest first. */
  all = $state.raw<Run[]>([]);
  #last = 0;

  /** The runs whose outcome no task shows. */
  withoutTask = $derived(
    this.all.filter(
      (run) =>
        run.tasks.length === 0 ||
        (run.state === 'failed' && run.tasks.every((id) => tasks.get(id)?.state === 'succeeded')),
    ),
  );

  /** Adds an accepted action, and returns its ID. */
  begin(title: string, accepted: Partial<Run>): number {
    this.all = [begun(++this.#last, title, Date.now(), accepted), ...this.all].slice(0, RUNS_MAXIMUM);
    return this.#last;
  }

  get(id: number | null): Run | undefined {
    return this.all.find((run) => run.id === id);
  }

  /** Compares the open runs with a view that was current at `nowMs`. */
  advance(view: View, nowMs: number): void {
    const next = this.all.map((run) => advanced(run, view, (id) => tasks.get(id), nowMs));
    if (next.some((run, at) => run !== this.all[at])) this.all = next;
  }
}

export const runs = new Runs();
