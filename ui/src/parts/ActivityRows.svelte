<script lang="ts">
  import { actions } from '../actions.svelte';
  import { cluster } from '../cluster.svelte';
  import { actionFor } from '../model/action';
  import { clock } from '../model/format';
  import { span, type Entry } from '../model/incident';
  import { toIncident } from '../model/route';
  import { taskStatus } from '../model/task';
  import { TONE_MARKS } from '../model/tone';
  import type { Proposal } from '../model/types';
  import { tasks } from '../tasks.svelte';
  import Difference from './Difference.svelte';
  import Mark from './Mark.svelte';

  /** `isFull` shows whole messages, and the buttons for a change's diff and for Undo. */
  let { entries, isFull = false }: { entries: readonly Entry[]; isFull?: boolean } = $props();
  /** The version whose diff is shown. */
  let opened = $state<string | null>(null);

  function undo({ undo: given, text }: Entry): void {
    const proposal = given as unknown as Proposal;
    const action = actionFor(proposal);
    actions.open(
      proposal.change === 'undo' && action.kind === 'proposals' ? { ...action, title: `Undo: ${text}` } : action,
    );
  }
</script>

<ol class={['activity', { full: isFull }]}>
  {#each entries as entry, at (at)}
    {const { version, task, result, tone } = $derived(entry)}
    {const status = $derived(result ? taskStatus({ state: result }) : null)}
    <li class="tone-{tone}">
      <time datetime={new Date(entry.at_ms).toISOString()}>{clock(entry.at_ms, cluster.now)}</time>
      <span class="sign"><Mark mark={entry.kind === 'change' ? 'change' : TONE_MARKS[tone]} /></span>
      <div class="what">
        {#if entry.incident}
          <a href={toIncident(entry.incident)}>{entry.text}</a>
        {:else}{cluster.timed(entry.text)}{/if}
        {#if entry.count > 1}<small>({entry.count} times)</small>{/if}
        {#if entry.detail && (isFull || !entry.incident)}<p>{cluster.timed(entry.detail)}</p>{/if}
      </div>
      <div class="meta">
        {#if entry.user && entry.kind !== 'change'}<span>{entry.user}</span>{/if}
        {#if status}<b class="tone-{status.tone}">{status.text}</b>{/if}
        {#if entry.took_ms}<span>{span(entry.took_ms)}</span>{/if}
        {#if isFull}
          {#if task && tasks.get(task)}<button class="link" onclick={() => tasks.show(task)}>Log</button>{/if}
          {#if version}
            <button
              class="link"
              aria-expanded={opened === version}
              onclick={() => (opened = opened === version ? null : version)}
            >
              Before and after
            </button>
          {/if}
          {#if entry.undo}<button class="link" onclick={() => undo(entry)}>Undo…</button>{/if}
        {/if}
      </div>
      {#if version && opened === version}<div class="opened"><Difference {version} /></div>{/if}
    </li>
  {/each}
</ol>

<style>
  ol {
    container-type: inline-size;
    display: grid;
    grid-template-columns: max-content 14px minmax(0, 1fr) auto;
    column-gap: var(--s2);
  }
  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    align-items: start;
    padding: 6px 0;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
  time,
  small,
  p,
  .meta {
    font: var(--t-small) var(--sans);
    line-height: 1.25rem;
    color: var(--ink-2);
  }
  time {
    text-align: right;
  }
  .sign {
    display: flex;
    align-items: center;
    height: 1.25rem;
  }
  .what {
    overflow-wrap: anywhere;
  }
  .tone-bad > .what {
    color: var(--red);
    font-weight: 600;
  }
  a {
    color: inherit;
    text-decoration-color: var(--line-strong);
  }
  p {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .full p {
    white-space: pre-line;
  }
  .meta {
    display: flex;
    flex-wrap: wrap;
    justify-content: end;
    align-items: center;
    gap: 0 var(--s3);
  }
  b {
    color: var(--tone);
    font-weight: 600;
  }
  button {
    min-height: 24px;
    margin-block: -2px;
  }
  .opened {
    grid-column: 1 / -1;
    min-width: 0;
  }
  @container (max-width: 560px) {
    .what,
    .meta {
      grid-column: 3 / -1;
      justify-content: start;
    }
  }
</style>
