<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Mark as Kind } from '../model/marks';
  import { place, subjects } from '../model/outcome';
  import type { Line, NextFailure, Outcome } from '../model/types';
  import { doubtOf, nextFailure } from '../model/verdict';
  import Coded from './Coded.svelte';
  import Mark from './Mark.svelte';

  /** The preview of a change. `next` is null while the next failure is being computed. */
  let { outcome, next }: { outcome: Outcome | null; next?: NextFailure | null | undefined } = $props();

  /** The order is fixed. Harmful kinds are listed even if they are empty. */
  const KINDS: readonly [Line['kind'], string, Kind][] = [
    ['fenced', 'Is fenced', 'bad'],
    ['nowhere', 'Would not run', 'bad'],
    ['stays', 'Cannot leave', 'bad'],
    ['stops', 'Stops', 'off'],
    ['restarts', 'Restarts', 'look'],
    ['moves-live', 'Moves live', 'work'],
    ['starts', 'Starts', 'run'],
    ['changes', 'Changes', 'work'],
    ['left-alone', 'Is left alone', 'look'],
    ['unprotected', 'Protection', 'look'],
    ['warning', 'Warning', 'look'],
  ];
  const ALWAYS: readonly Line['kind'][] = ['fenced', 'stops'];

  const risk = $derived(
    next && outcome && nextFailure(next, doubtOf(cluster.view, outcome.lines), subjects(outcome, 'stops', 'nowhere')),
  );
</script>

<ul class="rows outcome" aria-live="polite">
  {#if outcome}
    {#each [outcome.denied ?? [], outcome.errors].flat() as error, at (at)}
      <li>
        <Mark mark="no" /><span>Error</span>
        <div class="red"><Coded text={error} /></div>
      </li>
    {/each}
    {#each KINDS as [kind, word, mark] (kind)}
      {const lines = $derived(outcome.lines.filter((line) => line.kind === kind))}
      {#each lines as line, at (at)}
        <li>
          <Mark {mark} /><span>{word}</span>
          <div><b>{line.subject}</b> <Coded text={place(line)} /></div>
        </li>
      {:else}
        {#if ALWAYS.includes(kind)}<li class="soft">
            <Mark mark="off" /><span>{word}</span>
            <div>nothing</div>
          </li>{/if}
      {/each}
    {/each}
    {#if next !== undefined}<li>
        <Mark mark={risk?.isWorse ? 'look' : 'run'} /><span> If a host fails </span>
        <div>{risk?.text ?? 'is being worked out …'}</div>
      </li>{/if}
  {/if}
</ul>
