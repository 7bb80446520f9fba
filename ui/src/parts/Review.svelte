<script lang="ts">
  import { names } from '../model/format';
  import { interrupted } from '../model/outcome';
  import type { Conflict } from '../model/types';
  import type { Preview } from '../preview.svelte';
  import Consequences from './Consequences.svelte';
  import Diff from './Diff.svelte';
  import Dispute from './Dispute.svelte';
  import Loading from './Loading.svelte';
  import Problem from './Problem.svelte';

  /** A preview with its conflicts, its diff, and the confirmations that it needs. */
  type Props = { preview: Preview; onkeepmine: (id: string) => void; onkeeptheirs: (conflict: Conflict) => void };
  let { preview, onkeepmine, onkeeptheirs }: Props = $props();
  const { outcome, obstacle, conflicts } = $derived(preview);
</script>

{#each conflicts as conflict (conflict.id)}
  <Dispute {conflict} onkeepmine={() => onkeepmine(conflict.id)} onkeeptheirs={() => onkeeptheirs(conflict)} />
{:else}
  {#if obstacle}<Problem error={obstacle} retry={preview.canRetry && !outcome ? () => preview.refresh() : undefined} />
  {:else if !outcome}<Loading text="Calculating…" />{/if}
{/each}
{#if outcome}
  <Consequences {outcome} next={preview.next} />
  {#if preview.next === undefined}<p class="soft">The effect of the next host failure is unknown.</p>{/if}
  {#if outcome.diff}
    <details open>
      <summary>Changes to the configuration</summary>
      <Diff text={outcome.diff.replace(/^@@.*\n/, '').replace(/^@@.*$/gm, '…')} />
    </details>
  {/if}
  {#if outcome.errors.length}
    <label class="tick"><input type="checkbox" bind:checked={preview.force} /> Apply despite the errors</label>
  {/if}
  {#if preview.needsNumber}
    <label class="confirmation">
      This interrupts {names(interrupted(outcome), 20)}, {outcome.stopped} in all. Type that number.
      <input bind:value={preview.typedStops} inputmode="numeric" autocomplete="off" />
    </label>
  {/if}
{/if}

<style>
  details summary {
    padding: 2px 0;
    border: 0;
    font-weight: 600;
  }
  .tick {
    display: flex;
    gap: var(--s2);
    margin: 0;
  }
</style>
