<script lang="ts">
  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { HIDDEN, withoutSecrets } from '../model/language';
  import type { Change, Conflict } from '../model/types';

  /** Both versions of an object that was changed twice, with the differences marked. */
  type Props = { conflict: Conflict; onkeepmine: () => void; onkeeptheirs: () => void };
  let { conflict, onkeepmine, onkeeptheirs }: Props = $props();
  const masked = (text?: string | null) => text && withoutSecrets(text, HIDDEN);
  const id = $derived(conflict.id);
  let theirs = $state<Change>();

  $effect(() => {
    const wanted = id;
    api
      .history()
      .then((all) => (theirs = all.find(({ objects }) => objects.some((one) => one.split(' ').includes(wanted)))))
      // Not every user may read the history.
      .catch(() => undefined);
  });
</script>

{#snippet version(text: string | null | undefined, other: string | null | undefined)}
  {const known = $derived(other?.split(/\s+/) ?? [])}
  <pre
    class="text">{#each (text ?? '(deleted)').split(/(\s+)/) as word, at (at)}{#if word.trim() && !known.includes(word)}<mark
          >{word}</mark
        >{:else}{word}{/if}{/each}</pre>
{/snippet}

<div class="conflict">
  <p class="notice tone-warning" role="alert">
    <b>{id} was changed meanwhile.</b>
    {#if theirs}{theirs.origin.split(':')[0]} changed it at {clock(theirs.wall_ms, cluster.now)}.{/if}
    Nothing was applied. Choose the version to keep.
  </p>
  <div class="versions">
    <div>
      <b>Your version</b>
      {@render version(masked(conflict.ours), masked(conflict.theirs))}
      <button onclick={onkeepmine}>Keep mine</button>
    </div>
    <div>
      <b>Current version</b>
      {@render version(masked(conflict.theirs), masked(conflict.ours))}
      <button onclick={onkeeptheirs}>Keep theirs</button>
    </div>
  </div>
</div>

<style>
  .versions {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 220px), 1fr));
    gap: var(--s4);
    padding-top: var(--s3);
  }
  button {
    margin-top: var(--s2);
  }
  mark {
    background: var(--amber-soft);
    color: var(--amber);
    font-weight: 600;
  }
</style>
