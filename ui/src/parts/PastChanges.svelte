<script lang="ts">
  import type { Asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { clock, names } from '../model/format';
  import { touched } from '../model/past';
  import type { Change } from '../model/types';
  import Difference from './Difference.svelte';
  import Mark from './Mark.svelte';
  import Waiting from './Waiting.svelte';

  let { changes }: { changes: Asked<Change[]> } = $props();
  let opened = $state<string | null>(null);

  /** The cluster's own changes cannot be undone. */
  const isUndoable = (change: Change) => change.origin.includes(': ') && !change.undone_by;
</script>

<section>
  <div class="head"><h2>Changes of the configuration</h2></div>
  <Waiting on={changes} />
  <ul class="rows undo">
    {#each changes.value ?? [] as change (change.version)}
      {const isOpen = $derived(opened === change.version)}
      <li>
        <Mark mark="change" label="changed" />
        <div>
          <b>{change.origin}</b>
          <p>
            {clock(change.wall_ms, cluster.now)}, {change.version}: {names(touched(change.objects), 4) ||
              'nothing that has a name'}
          </p>
          <button class="link" aria-expanded={isOpen} onclick={() => (opened = isOpen ? null : change.version)}>
            Before and after
          </button>
          {#if isOpen}<Difference version={change.version} />{/if}
        </div>
        {#if change.undone_by}
          <span class="soft">undone by {change.undone_by}</span>
        {:else if isUndoable(change)}
          <button onclick={() => desk.propose({ change: 'undo', version: change.version })}>Undo…</button>
        {/if}
      </li>
    {:else}
      {#if changes.value}<li><p>None on record.</p></li>{/if}
    {/each}
  </ul>
</section>
