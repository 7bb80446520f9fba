<script lang="ts">
  import { incidentList } from '../api/incident';
  import { cluster } from '../cluster.svelte';
  import { followed } from '../followed.svelte';
  import { clock } from '../model/format';
  import { downtime, incidentState, span } from '../model/incident';
  import { toIncident } from '../model/route';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coverage from '../parts/Coverage.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Tile from '../parts/Tile.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view }: { view: View } = $props();
  const found = followed(
    () => view,
    () => ({}),
    incidentList,
  );
  const all = $derived(found.value?.incidents ?? []);
  const ongoing = $derived(all.filter((one) => one.ended_ms === null).length);
  const hit = $derived(all.flatMap((one) => one.vms).filter(({ state }) => state !== 'kept-running'));
</script>

<Page title="Incidents">
  {#snippet facts()}
    {#if found.value}<span>The logs reach back to {clock(found.value.coverage.since_ms, cluster.now)}</span>{/if}
  {/snippet}
  <Unavailable on={found} what="the incidents" role="viewer" />
  <Coverage coverage={found.value?.coverage} />
  {#if found.value}
    <div class="tiles">
      <Tile title="Ongoing" value={ongoing} tone={ongoing ? 'bad' : 'good'} />
      <Tile title="Resolved" value={all.length - ongoing} />
      <Tile title="Affected VMs" value={new Set(hit.map(({ name }) => name)).size} />
      <Tile title="Longest downtime" value={downtime(hit, cluster.now)} />
    </div>
    <Card title="All incidents">
      {#if all.length}
        <table class="data stacked">
          <thead>
            <tr>
              <th>Incident</th><th>State</th><th>Began</th>
              <th class="number">Duration</th><th class="number">VM downtime</th>
            </tr>
          </thead>
          <tbody>
            {#each all as incident, at (at)}
              <tr>
                <td class="wraps">
                  <a href={toIncident(incident.id)}>{incident.title}</a>
                  <p class="soft">{incident.impact}</p>
                </td>
                <td><State {...incidentState(incident)} /></td>
                <td data-label="Began">{clock(incident.began_ms, cluster.now)}</td>
                <td class="number" data-label="Duration">
                  {span((incident.ended_ms ?? cluster.now) - incident.began_ms)}
                </td>
                <td class="number" data-label="VM downtime">{downtime(incident.vms, cluster.now)}</td>
              </tr>
            {/each}
          </tbody>
        </table>
      {:else}
        <p class="no-rows"><Icon name="checks" />No incidents. No host, VM or quorum was lost in this period.</p>
      {/if}
    </Card>
  {/if}
</Page>

<style>
  a {
    color: var(--accent);
    font-weight: 600;
  }
  table.data td.wraps {
    padding-block: var(--s2);
  }
</style>
