<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import SiteFile from '../forms/SiteFile.svelte';
  import { memory, names } from '../model/format';
  import type { Schemas, View } from '../model/types';
  import Findings from '../parts/Findings.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';
  import Waiting from '../parts/Waiting.svelte';

  let { view }: { view: View } = $props();
  const SPACE_MS = 10_000;
  let round = $state(0);
  /** A lost cable or path is a problem of the cluster. */
  const basis = () => [round, view.about.version, view.problems.map(({ cause }) => cause.replace(/\d{4,}/g, ''))];
  const site = asked(basis, api.site);
  const supplies = asked(() => [round, Math.floor(cluster.now / SPACE_MS)], api.supplies);

  const head = $derived.by(() => {
    const findings = site.value?.findings;
    if (!findings) return 'Networks and storage';
    if (findings.some(({ level }) => level === 'error')) return 'The hosts differ from the site file';
    return findings.length ? 'Networks or storage need a look' : 'Nothing is wrong with networks and storage';
  });

  function about(one: Schemas['InterfaceView']): string {
    const state = one.is_up ? (one.has_carrier ? '' : 'no link') : 'switched off';
    return [
      one.kind || 'card',
      one.master && `port of ${one.master}`,
      ...one.addresses,
      one.mtu !== 1500 && `MTU ${one.mtu}`,
      state,
    ]
      .filter(Boolean)
      .join(', ');
  }
</script>

<div class="answer-head bare">
  <h1>{head}</h1>
  <div class="actions">
    <button disabled={site.isWaiting} onclick={() => (round += 1)}><Icon name="sync" />Look again</button>
  </div>
</div>
<Waiting on={site} />
<Findings findings={site.value?.findings ?? []} hasButtons={false} />
<div class="sites">
  {#each site.value?.hosts ?? [] as host (host.name)}
    <section>
      <div class="head"><h2>{host.name}</h2></div>
      <ul class="rows fate">
        {#each host.interfaces as one (one.name)}
          <li>
            <Mark mark={one.is_up ? (one.has_carrier || one.kind === 'bridge' ? 'run' : 'look') : 'off'} /><b>
              {one.name}
            </b><span>
              {about(one)}
            </span>
          </li>
        {/each}
        {#each host.luns as lun (lun.name)}
          <li>
            <Mark mark={lun.working_paths === lun.paths ? 'run' : lun.working_paths ? 'look' : 'bad'} /><b>
              {lun.name}
            </b>
            <span>LUN of {memory(lun.mib)}, {lun.working_paths} of {lun.paths} paths</span>
          </li>
        {/each}
      </ul>
    </section>
  {/each}
</div>
{#if supplies.value?.pools.length}
  <section class="apart">
    <div class="head"><h2>Pools</h2></div>
    <ul class="rows signs">
      {#each supplies.value.pools as pool (pool.name)}
        <li>
          <b>{pool.name}</b>
          <span>
            {pool.kind}, {pool.path}: {pool.size_mib == null
              ? 'not measured yet'
              : `${memory(pool.free_mib)} of ${memory(pool.size_mib)} free`}
            <small>{names(pool.machines) || 'No machine has a disk in it.'}</small>
          </span>
        </li>
      {/each}
    </ul>
  </section>
{/if}
<SiteFile ended={() => (round += 1)} />
