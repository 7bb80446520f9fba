<script lang="ts">
  import { actions } from '../actions.svelte';
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Choice from '../forms/Choice.svelte';
  import { actionFor } from '../model/action';
  import { clock, names } from '../model/format';
  import { layers } from '../model/timeline';
  import type { Schemas } from '../model/types';
  import Fates from './Fates.svelte';
  import Waiting from './Waiting.svelte';

  /** A past plan as a graph, with its configuration and the effect of another failure at its time. */
  let { reference, isFailure }: { reference: Schemas['PlanReference']; isFailure: boolean } = $props();
  const [WIDTH, HEIGHT, APART] = [184, 44, 16];
  const VERBS: Partial<Record<string, string>> = { migrate_to: 'send', migrate_from: 'receive' };
  let lost = $state('');
  let isOpen = $state(false);
  const plan = asked(
    () => lost,
    (lost) => api.plan(reference.host, reference.number, reference.at_ms, lost),
  );
  const boxes = $derived(
    layers(plan.value?.steps ?? []).flatMap((row, down) =>
      row.map((step, along) => ({ ...step, x: along * (WIDTH + APART / 2), y: down * (HEIGHT + APART) })),
    ),
  );
  const edges = $derived(
    boxes.flatMap((box) =>
      boxes
        .filter(({ id }) => box.after.includes(id))
        .map((first) => `M${first.x + WIDTH / 2} ${first.y + HEIGHT}L${box.x + WIDTH / 2} ${box.y}`),
    ),
  );
  const size = $derived([
    Math.max(0, ...boxes.map(({ x }) => x + WIDTH)),
    Math.max(0, ...boxes.map(({ y }) => y + HEIGHT)),
  ]);
  const hosts = $derived({
    '': 'Choose a host…',
    ...Object.fromEntries(Object.keys(cluster.view?.hosts ?? {}).map((one) => [one, one])),
  });
</script>

<div class="stack">
  {#if plan.refusal?.kind === 'not-found'}
    <p class="soft">{reference.host} no longer keeps this plan.</p>
  {:else if plan.refusal?.kind === 'permission'}
    <p class="soft">This plan is on {reference.host}. Open that host's console to see it.</p>
  {:else}<Waiting on={plan} what="the plan" />{/if}
  {#each isFailure ? (plan.value?.regrets ?? []) : [] as { version, origin, resources } (version)}
    <div class="notice tone-warning regret">
      <span>Without the change to {version} ({origin}), {names(resources)} would have run.</span>
      <button onclick={() => actions.open(actionFor({ change: 'undo', version }))}>Undo…</button>
    </div>
  {/each}
  {#if boxes.length}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <div class="graph" tabindex="0" role="group" aria-label="The steps, each below those that it waits for">
      <svg width={size[0]} height={size[1]} aria-hidden="true"><path d={edges.join('')} /></svg>
      {#each boxes as { id, task, subject, host, x, y } (id)}
        <div
          class={task === 'fence' ? 'tone-bad' : task === 'start' ? 'tone-good' : 'tone-neutral'}
          style:left="{x}px"
          style:top="{y}px"
          style:width="{WIDTH}px"
          style:height="{HEIGHT}px"
          title={subject}
        >
          {VERBS[task] ?? task} <b>{subject}</b><small>{host ? `on ${host}` : ''}</small>
        </div>
      {/each}
    </div>
  {:else if plan.value}<p class="soft">This plan had only health checks.</p>{/if}
  {#if plan.value}
    {#if plan.value.more}<p class="soft">{plan.value.more} more steps are not shown.</p>{/if}
    <details bind:open={isOpen}>
      <summary>Configuration at that time</summary>
      {#if isOpen}<pre class="text">{plan.value.configuration}</pre>{/if}
    </details>
    <div class="sentence">
      What if <Choice label="The host that fails" value={lost} among={hosts} choose={(one) => (lost = one)} /> had failed
      at {clock(reference.at_ms, cluster.now)}?
    </div>
    {#if lost && !plan.isWaiting}
      {#if !plan.value.keeps_majority}
        <p class="notice tone-bad">
          Half of the hosts or fewer would have been left. The result below holds only if they kept quorum, as two hosts
          or a quorum device allow.
        </p>
      {/if}
      <Fates fates={plan.value.fate} />
    {/if}
  {/if}
</div>

<style>
  .regret {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: var(--s3);
  }
  .sentence,
  details {
    margin: 0;
  }
  .graph {
    position: relative;
    max-height: 420px;
    overflow: auto;
  }
  svg {
    display: block;
  }
  path {
    fill: none;
    stroke: var(--line-strong);
  }
  .graph > div {
    position: absolute;
    padding: 2px 8px;
    border-left: 3px solid var(--tone);
    border-radius: var(--radius);
    background: var(--tone-soft);
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  small {
    display: block;
    color: var(--ink-2);
  }
</style>
