<script lang="ts">
  import { api } from '../api';
  import { setAcknowledged } from '../api/overview';
  import { messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { age, clock } from '../model/format';
  import { markOf } from '../model/marks';
  import { actionOf, affected, incidentOf } from '../model/problems';
  import { toIncident, toResource } from '../model/route';
  import type { Problem, Schemas, View } from '../model/types';
  import { tasks } from '../tasks.svelte';
  import Coded from './Coded.svelte';
  import Mark from './Mark.svelte';

  type Props = { view: View; problem: Problem; incidents: readonly Schemas['IncidentSummary'][]; isMain: boolean };
  let { view, problem, incidents, isMain }: Props = $props();
  const NAMED = 8;
  const LEVELS: Record<string, string> = { wrong: 'Error', warn: 'Warning', busy: 'In progress' };
  const mark = $derived(
    problem.urgency === 'mending' && problem.condition === 'wrong' ? 'wait' : markOf(problem.condition),
  );
  const incident = $derived(incidentOf(problem, incidents));
  const hit = $derived(affected(view, problem, incident, cluster.now));
  const isIsolated = $derived(problem.kind === 'no-quorum' || problem.kind === 'cut-off');
  const others = $derived(isIsolated ? (desk.about?.others ?? []).slice(0, 2) : []);
  const action = $derived(
    incident && problem.kind === 'fenced'
      ? { label: 'Open incident', href: toIncident(incident.id) }
      : actionOf(problem),
  );
  let showsAll = $state(false);
  let isSending = $state(false);
  let error = $state('');

  async function acknowledge(): Promise<void> {
    [isSending, error] = [true, ''];
    try {
      if (problem.acknowledges === 'alarms' && problem.resource) await api.acknowledge(problem.resource);
      else await setAcknowledged(problem.key, !problem.acknowledged);
    } catch (failed) {
      error = messageOf(failed);
    }
    isSending = false;
  }
</script>

<li data-problem={problem.kind}>
  <Mark {mark} label={LEVELS[problem.condition] ?? ''} />
  <div class="words">
    <p>
      <b><Coded text={cluster.sentence(problem.title)} /></b>
      {#if problem.since_ms != null}<small>{age(problem.since_ms, cluster.now)} ago</small>{/if}
    </p>
    {#if problem.sentences.length}
      <p class="explanation">{problem.sentences.map((one) => cluster.sentence(one)).join(' ')}</p>
    {/if}
    {#if hit.length}
      <p class="affected">
        <small>Affected</small>
        {#each showsAll ? hit : hit.slice(0, NAMED) as { name, text, tone } (name)}
          <a class="tone-{tone}" href={toResource(name)}><b>{name}</b> {text}</a>
        {/each}
        {#if hit.length > NAMED}
          <button class="quiet" onclick={() => (showsAll = !showsAll)}>
            {showsAll ? 'Show fewer' : `${hit.length - NAMED} more`}
          </button>
        {/if}
      </p>
    {/if}
    {#if problem.acknowledged}
      <small>Acknowledged by {problem.acknowledged.user} at {clock(problem.acknowledged.at_ms, cluster.now)}</small>
    {/if}
    {#if problem.details.length}
      <details>
        <summary>Details</summary>
        <pre>{cluster.timed(problem.details.join('\n')).replaceAll('`', '')}</pre>
      </details>
    {/if}
    {#if error}<p class="red" role="alert">{error}</p>{/if}
  </div>
  <div class="actions">
    {#each others as other, at (other.host)}
      <a class={['button', { main: at === 0 }]} href={desk.at(other.url)} target="_self">Switch to {other.host}</a>
    {/each}
    {#if problem.task}
      <button class={{ main: isMain }} onclick={() => problem.task && tasks.show(problem.task)}>Show task</button>
    {:else if action?.href}
      {#if action.href !== location.pathname}
        <a class={['button', { main: isMain && !isIsolated }]} href={action.href}>{action.label}</a>
      {/if}
    {:else if action}
      <button class={{ main: isMain }} onclick={() => desk.choose(action)}>{action.label}</button>
    {/if}
    {#if problem.can_acknowledge || problem.acknowledges === 'alarms'}
      <button disabled={isSending} onclick={acknowledge}>
        {problem.acknowledged ? 'Unacknowledge' : 'Acknowledge'}
      </button>
    {/if}
  </div>
</li>

<style>
  li {
    display: grid;
    grid-template-columns: 14px minmax(0, 1fr) auto;
    align-items: start;
    gap: var(--s2) var(--s3);
    padding: 10px 0;
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
  li:first-child {
    padding-top: 0;
    border-top: 0;
  }
  li:last-child {
    padding-bottom: 0;
  }
  li > :global(.mark) {
    margin-top: 3px;
  }
  .words {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 2px;
  }
  b + small {
    margin-left: var(--s1);
    white-space: nowrap;
  }
  .explanation {
    color: var(--ink-2);
  }
  .affected {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s1) 6px;
    margin-top: 2px;
  }
  .affected a {
    padding: 3px 9px;
    border-radius: 12px;
    background: var(--tone-soft);
    color: var(--tone);
    font: var(--t-small) var(--sans);
    text-decoration: none;
  }
  .affected a:hover {
    text-decoration: underline;
  }
  .affected button {
    min-height: 24px;
  }
  summary {
    width: fit-content;
    padding: 3px 0;
    border: 0;
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
  }
  pre {
    padding: var(--s2) var(--s3);
    border-radius: var(--radius);
    background: var(--sunk);
    white-space: pre-wrap;
  }
  @media (max-width: 700px) {
    li {
      grid-template-columns: 14px minmax(0, 1fr);
    }
    .actions {
      grid-column: 2;
    }
  }
</style>
