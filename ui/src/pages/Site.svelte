<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import SiteFile from '../forms/SiteFile.svelte';
  import { memory, names } from '../model/format';
  import { interfaceState, interfaceText, lunState } from '../model/site';
  import type { Tone } from '../model/tone';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Findings from '../parts/Findings.svelte';
  import Icon from '../parts/Icon.svelte';
  import Meter from '../parts/Meter.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view }: { view: View } = $props();
  const SPACE_MS = 10_000;
  let round = $state(0);
  /** A lost link or path appears among the cluster's problems, so a change of those reloads the page's data. */
  const basis = () => [round, view.about.version, view.problems.map(({ cause }) => cause.replace(/\d{4,}/g, ''))];
  const site = asked(basis, api.site);
  const supplies = asked(() => [round, Math.floor(cluster.now / SPACE_MS)], api.supplies);

  /** Once shown, the site file stays, also while an apply interrupts this host's network. */
  let hasAnswered = $state(false);
  $effect(() => void (site.isWaiting || (hasAnswered = true)));
  const isUnavailable = $derived(!!site.error && ['permission', 'not-available'].includes(site.refusal?.kind ?? ''));
  const summary = $derived.by((): { tone: Tone; text: string } | undefined => {
    const findings = site.value?.findings;
    if (!findings) return undefined;
    if (findings.some(({ level }) => level === 'error')) return { tone: 'bad', text: 'Differs from the site file' };
    return findings.length ? { tone: 'warning', text: 'Needs attention' } : { tone: 'good', text: 'No problems' };
  });
</script>

{#snippet status()}{#if summary}<State {...summary} />{/if}{/snippet}

<Page title="Network and storage" state={status}>
  {#snippet actions()}
    <button disabled={site.isWaiting} onclick={() => (round += 1)}><Icon name="sync" />Refresh</button>
  {/snippet}
  <Unavailable on={site} what="the hosts' networks and storage" role="Administrator" />
  {#if summary && site.value?.findings.length}
    <Card title="Findings" tone={summary.tone}><Findings findings={site.value.findings} hasButtons={false} /></Card>
  {/if}
  {#if supplies.value?.pools.length}
    <Card title="Storage pools">
      <table class="data stacked">
        <thead><tr><th>Pool</th><th>Type</th><th>Path</th><th>Usage</th><th>VMs</th></tr></thead>
        <tbody>
          {#each supplies.value.pools as { name, kind, path, size_mib: size, free_mib: free, machines } (name)}
            <tr>
              <th scope="row">{name}</th>
              <td>{kind}</td>
              <td class="wraps"><code>{path}</code></td>
              <td class="wraps usage">
                {#if size == null || free == null}Not measured yet
                {:else}<Meter
                    label="Used"
                    used={size - free}
                    total={size}
                    text="{memory(size - free)} of {memory(size)}"
                  />{/if}
              </td>
              <td class="wraps">{names(machines, 4) || 'None'}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Card>
  {/if}
  {#if site.value}
    <div class="cards site-hosts">
      {#each site.value.hosts as host (host.name)}
        <Card title={host.name}>
          <table class="data">
            <thead><tr><th>Device</th><th>Details</th><th>State</th></tr></thead>
            <tbody>
              {#each host.interfaces as one (one.name)}
                <tr>
                  <th scope="row">{one.name}</th>
                  <td class="wraps">{interfaceText(one)}</td>
                  <td><State {...interfaceState(one)} /></td>
                </tr>
              {/each}
              {#each host.luns as lun (lun.name)}
                <tr>
                  <th scope="row" class="wraps">{lun.name}</th>
                  <td>LUN, {memory(lun.mib)}</td>
                  <td><State {...lunState(lun)} /></td>
                </tr>
              {/each}
            </tbody>
          </table>
        </Card>
      {/each}
    </div>
  {/if}
  {#if hasAnswered && !isUnavailable}<SiteFile ended={() => (round += 1)} />{/if}
</Page>

<style>
  .site-hosts {
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 340px), 1fr));
  }
  .usage {
    min-width: 220px;
  }
</style>
