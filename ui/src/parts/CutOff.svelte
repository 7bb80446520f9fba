<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { clock } from '../model/format';

  const host = $derived(cluster.view?.about.host ?? desk.about?.host ?? 'this host');
  /** The hosts that were present when this one last answered. */
  const others = $derived(
    desk.about?.others.filter((other) => other.host !== host && cluster.view?.hosts[other.host]?.state !== 'unclean') ??
      [],
  );
</script>

<!-- The page below is inert, so this is the main content. -->
<main class="cut-off">
  <h1>Connection to {host} lost</h1>
  <span role="alert">
    {cluster.failure ? `The daemon on ${host} is not responding.` : ''}
    {#if cluster.view}Last update {clock(cluster.heardAt, cluster.now)}. Actions are disabled.{/if}
    Reconnecting…
  </span>
  {#each others.slice(0, 3) as other (other.host)}
    <a class="button" href={desk.at(other.url)} target="_self">Switch to {other.host}</a>
  {/each}
</main>

<style>
  .cut-off {
    position: sticky;
    top: var(--top);
    z-index: 5;
    display: flex;
    flex: none;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s2) var(--s4);
    padding: var(--s3) var(--s4);
    background: var(--red);
    color: var(--on-fill);
  }
  h1 {
    font: 600 var(--t-lead) var(--sans);
  }
  span {
    flex: 1 1 300px;
  }
  .button {
    color: var(--ink);
  }
</style>
