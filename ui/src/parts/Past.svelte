<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { toHistory } from '../model/route';
  import type { Past } from '../model/types';

  /** The events of a host or a resource, the newest first. */
  let { events, about }: { events: Past[]; about: string } = $props();
  const SHOWN = 12;
</script>

<section>
  <div class="head">
    <h2>What happened to it</h2>
    <a href={toHistory({ about })}>All</a>
  </div>
  <ul class="rows log">
    {#each events.slice(0, SHOWN) as event (event.number)}
      <li>
        <time>{clock(event.wall_ms, cluster.now)}</time><span>{cluster.sentence(event.text)}</span>
      </li>
    {:else}
      <li><span></span><span>Nothing of late.</span></li>
    {/each}
  </ul>
</section>
