<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Column } from '../model/board';
  import type { Machine } from '../model/types';
  import { answer, doubtOf, freeThen, nextFailure, others } from '../model/verdict';
  import { moving, type Answer } from '../moving.svelte';
  import Hold from './Hold.svelte';
  import Mark from './Mark.svelte';
  import Together from './Together.svelte';

  let {
    column,
    found,
    machine,
    take,
  }: { column: Column; found: Answer | undefined; machine: Machine | undefined; take: (host: string) => void } =
    $props();
  const preview = $derived(found?.preview);
  const next = $derived(found?.next ? nextFailure(found.next, doubtOf(cluster.view)) : null);
</script>

<div class="verdict">
  {#if !found}
    <p class="soft">{moving.error ?? 'Calculating…'}</p>
  {:else if found.shared}
    <Together {column} {found} shared={found.shared} {next} />
  {:else if found.place.runs_here}
    <p class="answer"><Mark mark="run" /><b>Current host</b></p>
  {:else if found.place.obstacles.length}
    <p class="answer"><Mark mark="no" /><b>Not eligible</b></p>
    {#each found.place.obstacles as obstacle, at (at)}<p>{obstacle}</p>{/each}
  {:else if !preview}
    <p class="answer"><Mark mark="yes" /><b>Eligible</b></p>
    <p class="soft">{found.error ?? 'Calculating…'}</p>
  {:else if preview.answer === 'no'}
    <p class="answer"><Mark mark="no" /><b>Not eligible</b></p>
    {#each preview.why as why, at (at)}<p>{why}</p>{/each}
  {:else}
    <p class="answer"><Mark mark="yes" /><b>{answer(preview, machine)}</b></p>
    <dl>
      {#if preview.leaves.length}
        <dt>Without a rule</dt>
        <dd>The VM would move back. {preview.leaves.join(' ')}</dd>
        <dt>Keep here</dt>
        <dd>
          <Hold />
        </dd>
      {/if}
      <dt>Also moves</dt>
      <dd>{others(preview.others)}</dd>
      {#if column.freeMib !== null}
        <dt>Free memory afterwards</dt>
        <dd>{freeThen(column.name, column.freeMib, machine?.memory_mib ?? 0)}</dd>
      {/if}
      {#if !moving.isBrief}<dt>If a host fails</dt>
        <dd class={[{ red: next?.isWorse }]}>{next?.text ?? found.error ?? 'Calculating…'}</dd>{/if}
    </dl>
  {/if}
  {#if found && !found.place.runs_here && !found.place.obstacles.length && preview?.answer !== 'no'}
    {#if moving.isDragged}
      <p><b>Drop to migrate to {column.name}.</b></p>
    {:else}
      <button class={[{ main: moving.over === column.name }]} onclick={() => take(column.name)}>
        {found.shared ? `Migrate ${found.shared.fit.length} here` : 'Migrate here'}
        {#if moving.over === column.name}<kbd>Enter</kbd>{/if}
      </button>
    {/if}
  {/if}
</div>
