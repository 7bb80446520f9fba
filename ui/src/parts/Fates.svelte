<script lang="ts">
  import { toResource } from '../model/route';
  import type { Fate } from '../model/types';
  import Mark from './Mark.svelte';

  /** The recovery of the resources of a lost host. */
  let { fates }: { fates: readonly Fate[] } = $props();
  const REASONS_MAXIMUM = 2;
</script>

{#if fates.length}
  <ul>
    {#each fates as { resource, host, reasons }, at (at)}
      <li>
        <Mark mark={host ? 'next' : 'no'} />
        <a href={toResource(resource)}>{resource}</a>
        {#if host}<span>Restarts on {host}</span>
        {:else}<span><b class="red">Does not restart.</b> {reasons.slice(0, REASONS_MAXIMUM).join('; ')}</span>{/if}
      </li>
    {/each}
  </ul>
{:else}
  <p class="soft">Nothing is known to run on this host.</p>
{/if}

<style>
  ul {
    display: grid;
    grid-template-columns: 14px fit-content(40%) minmax(0, 1fr);
    column-gap: var(--s3);
  }
  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    padding: 6px 0;
    overflow-wrap: anywhere;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
  li :global(.mark) {
    margin-top: 3px;
  }
  span {
    color: var(--ink-2);
  }
</style>
