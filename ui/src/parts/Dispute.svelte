<script lang="ts">
  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { clock } from '../model/format';
  import { HIDDEN, withoutSecrets } from '../model/language';
  import type { Change, Conflict } from '../model/types';

  /** Both versions of an object that two people have changed, with the differences marked. */
  let { conflict }: { conflict: Conflict } = $props();
  const masked = (text?: string | null) => text && withoutSecrets(text, HIDDEN);
  let theirs = $state<Change>();

  $effect(() => {
    const { id } = conflict;
    api
      .history()
      .then((all) => (theirs = all.find(({ objects }) => objects.some((one) => one.split(' ').includes(id)))))
      // Not every user may read the history.
      .catch(() => undefined);
  });

  function keepTheirs(): void {
    desk.withdraw(...desk.draft.proposals.filter((_, at) => conflict.proposals.includes(at)));
  }
</script>

{#snippet version(text: string | null | undefined, other: string | null | undefined)}
  {const known = $derived(other?.split(/\s+/) ?? [])}
  <pre
    class="text">{#each (text ?? 'it is removed').split(/(\s+)/) as word, at (at)}{#if word.trim() && !known.includes(word)}<mark
          >{word}</mark
        >{:else}{word}{/if}{/each}</pre>
{/snippet}

<section class="conflict">
  <div class="head">
    <h2>{conflict.id}</h2>
    <span>both of you changed it</span>
  </div>
  {#if theirs}<p>At {clock(theirs.wall_ms, cluster.now)}, <b>{theirs.origin}</b>: {theirs.objects.join(', ')}</p>{/if}
  <div class="sides">
    <div>
      <b>Yours</b>
      {@render version(masked(conflict.ours), masked(conflict.theirs))}
      <button onclick={() => desk.settle(conflict.id)}>Take mine</button>
    </div>
    <div>
      <b>As it is now</b>
      {@render version(masked(conflict.theirs), masked(conflict.ours))}
      <button onclick={keepTheirs}>Leave it so</button>
    </div>
  </div>
</section>
