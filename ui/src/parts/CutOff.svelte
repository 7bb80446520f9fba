<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { clock, duration } from '../model/format';

  const host = $derived(cluster.view?.about.host ?? 'This host');
  /** The hosts that were present when this one last answered. */
  const others = $derived(
    desk.others.filter((other) => other.host !== host && cluster.view?.hosts[other.host]?.state !== 'unclean'),
  );
</script>

<!-- The page below is inert, so this is the main content. -->
<main class="cut-off">
  <h1>Cut off for {duration(cluster.age / 1000)}</h1>
  <span role="alert">
    {host} does not answer{cluster.failure ? ' for the cluster' : ''}.
    {#if cluster.view}What you see was so at {clock(cluster.heardAt, cluster.now)}, and nothing can be done from here.{/if}
  </span>
  {#each others.slice(0, 3) as other (other.host)}
    <a class="button" href={desk.at(other.url)} target="_self">Ask {other.host} instead</a>
  {/each}
</main>
