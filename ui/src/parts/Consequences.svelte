<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Mark as Kind } from '../model/marks';
  import { outcomeTone, place, subjects, summary } from '../model/outcome';
  import type { Line, NextFailure, Outcome } from '../model/types';
  import { doubtOf, nextFailure } from '../model/verdict';
  import Coded from './Coded.svelte';
  import Mark from './Mark.svelte';

  /** The preview of a change. `next` is null while the next failure is being computed. */
  let { outcome, next }: { outcome: Outcome | null; next?: NextFailure | null | undefined } = $props();

  const KINDS: Record<Line['kind'], [string, Kind]> = {
    fenced: ['Fence', 'bad'],
    nowhere: ['No host left', 'bad'],
    stays: ['Cannot move', 'bad'],
    stops: ['Stop', 'wait'],
    restarts: ['Restart', 'look'],
    'moves-live': ['Live migration', 'work'],
    starts: ['Start', 'run'],
    changes: ['Change', 'work'],
    'left-alone': ['Unprotected', 'look'],
    unprotected: ['Protection', 'look'],
    warning: ['Warning', 'look'],
  };

  const risk = $derived(
    next && outcome && nextFailure(next, doubtOf(cluster.view, outcome.lines), subjects(outcome, 'stops', 'nowhere')),
  );
</script>

<div class="outcome" aria-live="polite">
  {#if outcome}
    <p class="summary notice tone-{outcomeTone(outcome, risk?.isWorse)}">
      {summary(outcome)}{risk?.isWorse ? ' Protection is reduced.' : ''}
    </p>
    <ul>
      {#each outcome.errors as error, at (at)}
        <li>
          <Mark mark="no" /><span>Error</span>
          <div class="red"><Coded text={error} /></div>
        </li>
      {/each}
      {#each outcome.lines as line, at (at)}
        {const [word, mark] = $derived(KINDS[line.kind])}
        <li>
          <Mark {mark} /><span>{word}</span>
          <div><b>{line.subject}</b> <Coded text={place(line)} /></div>
        </li>
      {/each}
      {#if next !== undefined}
        <li>
          <Mark mark={risk?.isWorse ? 'look' : 'next'} /><span>If a host fails</span>
          <div class={{ amber: risk?.isWorse }}>{risk?.text ?? 'Calculating…'}</div>
        </li>
      {/if}
    </ul>
  {/if}
</div>

<style>
  .summary {
    font-weight: 600;
  }
  li {
    display: grid;
    grid-template-columns: 14px 96px minmax(0, 1fr);
    gap: var(--s2);
    padding: 7px 0;
    overflow-wrap: anywhere;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
  li :global(.mark) {
    margin-top: 3px;
  }
  span {
    color: var(--ink-2);
  }
  .red {
    white-space: pre-line;
  }
</style>
