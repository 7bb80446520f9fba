<script lang="ts">
  import { toResource } from '../model/route';
  import type { Fate } from '../model/types';
  import Mark from './Mark.svelte';

  /** The fate of the resources of a lost host. */
  let { fates }: { fates: readonly Fate[] } = $props();
</script>

<ul class="rows fate">
  {#each fates as one, at (at)}
    <li>
      <Mark mark={one.host ? 'next' : 'no'} label={one.host ? 'starts' : 'does not start'} />
      <a href={toResource(one.resource)}>{one.resource}</a>
      <span>{one.host ? `starts on ${one.host}` : `does not start. ${one.reasons.slice(0, 2).join('; ')}`}</span>
    </li>
  {:else}
    <li><span></span><span></span><span>Nothing is known to run there.</span></li>
  {/each}
</ul>
