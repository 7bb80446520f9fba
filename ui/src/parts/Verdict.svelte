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
    <p class="soft">{moving.error ?? 'is being worked out …'}</p>
  {:else if found.shared}
    <Together {column} {found} shared={found.shared} {next} />
  {:else if found.place.runs_here}
    <p class="answer"><Mark mark="run" /><b>It runs here</b></p>
  {:else if found.place.obstacles.length}
    <p class="answer"><Mark mark="no" /><b>No</b></p>
    {#each found.place.obstacles as obstacle, at (at)}<p>{obstacle}</p>{/each}
  {:else if !preview}
    <p class="answer"><Mark mark="yes" /><b>Yes</b></p>
    <p class="soft">{found.error ?? 'What follows is being worked out …'}</p>
  {:else if preview.answer === 'no'}
    <p class="answer"><Mark mark="no" /><b>No</b></p>
    {#each preview.why as why, at (at)}<p>{why}</p>{/each}
  {:else}
    <p class="answer"><Mark mark="yes" /><b>{answer(preview, machine)}</b></p>
    <dl>
      {#if preview.leaves.length}
        <dt>Otherwise</dt>
        <dd>it would go back: {preview.leaves.join(' ')}</dd>
        <dt>Hold it</dt>
        <dd>
          <Hold />
        </dd>
      {/if}
      <dt>With it</dt>
      <dd>{others(preview.others)}</dd>
      {#if column.freeMib !== null}
        <dt>Free then</dt>
        <dd>{freeThen(column.name, column.freeMib, machine?.memory_mib ?? 0)}</dd>
      {/if}
      {#if !moving.isBrief}<dt>If a host fails</dt>
        <dd class={[{ red: next?.isWorse }]}>{next?.text ?? found.error ?? 'is being worked out …'}</dd>{/if}
    </dl>
  {/if}
  {#if found && !found.place.runs_here && !found.place.obstacles.length && preview?.answer !== 'no'}
    {#if moving.isDragged}
      <p><b>Drop {found.shared ? 'them' : 'it'} on {column.name}.</b></p>
    {:else}
      <button class={[{ main: moving.over === column.name }]} onclick={() => take(column.name)}>
        Move {found.shared ? found.shared.fit.length : 'it'} here {#if moving.over === column.name}<kbd>Enter</kbd>{/if}
      </button>
    {/if}
  {/if}
</div>
