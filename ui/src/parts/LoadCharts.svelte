<script lang="ts">
  import { load as fetchLoad } from '../api/charts';
  import { marks } from '../api/incident';
  import { messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { followed } from '../followed.svelte';
  import { ApiError } from '../http';
  import { clock } from '../model/format';
  import {
    band,
    charts,
    flags,
    isEmpty,
    isYoung,
    refreshMs,
    SPAN_MS,
    SPANS,
    TOPICS,
    warnings,
    within,
  } from '../model/load';
  import type { Kind, Load, Span, Topic } from '../model/load';
  import type { View } from '../model/types';
  import Figure from './load/Figure.svelte';
  import type { createPlot as Create } from './load/plot';
  import Values from './load/Values.svelte';
  import Loading from './Loading.svelte';
  import Problem from './Problem.svelte';

  /** The history of the load of a VM, a host or the cluster. `span` is the one that is chosen at first. */
  type Props = { kind: Kind; name?: string; only?: readonly Topic[]; span?: Span };
  let { kind, name = '', only = TOPICS, span: firstSpan = 'hour' }: Props = $props();

  const RETRY_MS = 10_000;
  const group = $props.id();
  let chosen = $state<Span>();
  const span = $derived(chosen ?? firstSpan);
  // Derived values, unlike properties, change only when their content does.
  const subject = $derived(JSON.stringify([kind, name]));
  let answer = $state.raw<{ subject: string; span: Span; load: Load; createPlot: typeof Create }>();
  let failure = $state<{ text: string; isDenied: boolean }>();
  let attempt = $state(0);
  let showsValues = $state(false);

  $effect(() => {
    void attempt;
    const asked = { subject, span };
    const [ofKind, ofName] = JSON.parse(subject) as [Kind, string];
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isCurrent = true;
    const later = (ms: number) => (timer = setTimeout(() => (document.hidden ? later(1_000) : void refresh()), ms));
    async function refresh() {
      try {
        const [load, { createPlot }] = await Promise.all([
          fetchLoad(ofKind, ofName, asked.span),
          import('./load/plot'),
        ]);
        if (!isCurrent) return;
        answer = { ...asked, load, createPlot };
        failure = undefined;
        later(refreshMs(load));
      } catch (error) {
        if (!isCurrent) return;
        const isDenied = error instanceof ApiError && error.status === 403;
        failure = { text: messageOf(error), isDenied };
        if (!isDenied) later(RETRY_MS);
      }
    }
    failure = undefined;
    void refresh();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  });

  const marked = followed(
    () => cluster.view as View,
    () => ({ kind, name, span }),
    (asked) => marks(asked.kind, asked.name, Date.now() - SPAN_MS[asked.span]),
  );
  const shown = $derived(answer?.subject === subject ? answer : undefined);
  const load = $derived(shown?.load);
  const all = $derived(load ? charts(load, kind, only) : []);
  const hasData = $derived(!all.every(isEmpty));
  const events = $derived(load ? within(load, marked.value ?? []) : []);
  const flagged = $derived(load ? flags(load, events) : []);
  const hosts = $derived(load ? band(load) : []);
</script>

<div class="load">
  {#if failure?.isDenied}
    <p class="notice">The charts need the role viewer.</p>
  {:else}
    <div class="choices">
      <p class="legend">
        {#if shown && shown.span !== span && !failure}
          <span role="status">Loading…</span>
        {:else if hasData && load?.since_ms && isYoung(load, span)}
          <span>Recorded since {clock(load.since_ms, load.now_ms)}</span>
        {/if}
        {#if hasData}
          {#if all[0]?.lines[0]?.maximum.length}<span><i class="peak"></i>Peak</span>{/if}
          {#if flagged.some((flag) => !flag.isFailover)}<span><i class="migration"></i>Migration</span>{/if}
          {#if flagged.some((flag) => flag.isFailover)}<span><i class="failover"></i>Failover</span>{/if}
          {#if marked.error}<span>Migrations and failovers could not be loaded.</span>{/if}
        {/if}
      </p>
      <div class="spans" role="group" aria-label="Period">
        {#each SPANS as one (one)}
          <button type="button" aria-pressed={one === span} onclick={() => (chosen = one)}>
            {one.charAt(0).toUpperCase() + one.slice(1)}
          </button>
        {/each}
      </div>
    </div>
    {#if failure}
      <Problem error="The charts could not be {load ? 'updated' : 'loaded'}. {failure.text}" retry={() => attempt++} />
    {/if}
    {#if shown && load}
      {#each warnings(load) as warning (warning)}<p class="notice tone-warning">{warning}</p>{/each}
      {#if hasData}
        <div class={['figures', { many: all.length > 1 }]}>
          {#each all as chart (`${kind} ${chart.topic}`)}
            <Figure {chart} {load} flags={flagged} band={hosts} {group} createPlot={shown.createPlot} />
          {/each}
        </div>
        <details bind:open={showsValues}>
          <summary>Show as table</summary>
          {#if showsValues}<Values {load} charts={all} band={hosts} {events} />{/if}
        </details>
      {:else if load.since_ms}
        <p class="blank">No load was recorded in the last {shown.span}.</p>
      {:else}
        <p class="blank">
          No load has been recorded yet. A sample is taken every 10 s{kind === 'vm' ? ` while ${name} is running` : ''}.
        </p>
      {/if}
    {:else if !failure}
      <div class="blank"><Loading what="charts" /></div>
    {/if}
  {/if}
</div>

<style>
  .load {
    container-type: inline-size;
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s3);
  }
  .choices,
  .legend {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s1) var(--s3);
  }
  .legend {
    flex: 1 1 12em;
    font: var(--t-small) var(--sans);
    color: var(--ink-3);
  }
  i {
    display: inline-block;
    width: 10px;
    height: 10px;
    margin-right: var(--s1);
  }
  .peak {
    background: var(--blue-fill);
    opacity: 0.3;
  }
  .migration {
    border-radius: 50%;
    background: var(--ink-2);
  }
  .failover {
    background: var(--red);
    clip-path: polygon(0 0, 100% 0, 50% 100%);
  }
  .spans {
    display: flex;
    padding: 2px;
    border-radius: var(--radius);
    background: var(--sunk);
  }
  .spans button {
    height: calc(var(--control) - 6px);
    min-height: 0;
    padding: 0 var(--s3);
    border: 1px solid transparent;
    background: none;
    box-shadow: none;
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
  }
  .spans button[aria-pressed='true'] {
    border-color: var(--line-strong);
    background: var(--surface);
    color: var(--ink);
    font-weight: 600;
  }
  .figures {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s4) var(--s5);
  }
  @container (min-width: 660px) {
    .many {
      grid-template-columns: repeat(2, minmax(0, 1fr));
    }
  }
  .blank {
    display: grid;
    place-items: center;
    min-height: 180px;
    padding: var(--s4);
    border-radius: var(--radius);
    background: var(--page);
    color: var(--ink-2);
    text-align: center;
    overflow-wrap: anywhere;
  }
  details {
    min-width: 0;
  }
  summary {
    width: fit-content;
    padding: 3px 0;
    border: 0;
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
    cursor: pointer;
  }
</style>
