<script lang="ts">
  import { desk } from '../desk.svelte';
  import { changes, movable, TOGETHER_MAXIMUM, type Act } from '../model/acts';
  import { names } from '../model/format';
  import { toMove } from '../model/route';
  import type { View } from '../model/types';
  import { selection } from '../selection.svelte';

  /** The actions for the selected VMs. Each VM gets its own change. */
  let { view }: { view: View } = $props();
  const ACTS: readonly [Act, string, string][] = [
    ['start', 'Start', 'all of them are meant to run'],
    ['stop', 'Stop…', 'all of them are stopped'],
    ['clean-up', 'Clean up…', ''],
  ];
  const chosen = $derived([...selection.names].filter((name) => name in view.machines));
  const moved = $derived(movable(view, chosen));
  const isMany = $derived(chosen.length > TOGETHER_MAXIMUM);

  function act(what: Act): void {
    desk.propose(...changes(view, chosen, what));
    selection.clear();
  }
</script>

{#if chosen.length}
  <div class="selected" role="group" aria-label="What can be done with the selected machines">
    <b role="status">{chosen.length} selected</b>
    <span class={['what', { red: isMany }]}>
      {isMany ? `${TOGETHER_MAXIMUM} can be changed together at most` : names(chosen, 6)}
    </span>
    <button
      disabled={isMany || moved.length === 0}
      title={moved.length ? undefined : 'all of them are stopped'}
      onclick={() => desk.go(toMove(...moved))}
    >
      Move…
    </button>
    {#each ACTS as [what, text, why] (what)}
      {const isVain = $derived(changes(view, chosen, what).length === 0)}
      <button disabled={isMany || isVain} title={isVain ? why : undefined} onclick={() => act(what)}>{text}</button>
    {/each}
    <button class="quiet" onclick={() => selection.clear()}>Select none</button>
  </div>
{/if}
