<script lang="ts">
  import { actions as dialog } from '../actions.svelte';
  import { hostApi } from '../api/host';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { evacuate, reboot } from '../hostActions';
  import { menuAtPointer, menuBelow } from '../keys';
  import { duration, memory } from '../model/format';
  import { reservedCpus } from '../model/host';
  import { hostState } from '../model/marks';
  import { hostMemory } from '../model/memory';
  import { remoteNodes } from '../model/remotes';
  import { resourcesOn } from '../model/resources';
  import { toFence, toResource } from '../model/route';
  import { toneOf } from '../model/tone';
  import type { View } from '../model/types';
  import Activity from '../parts/Activity.svelte';
  import Card from '../parts/Card.svelte';
  import Evacuation from '../parts/Evacuation.svelte';
  import HostHealth from '../parts/HostHealth.svelte';
  import HostVms from '../parts/HostVms.svelte';
  import Icon from '../parts/Icon.svelte';
  import LoadCharts from '../parts/LoadCharts.svelte';
  import MemoryBar from '../parts/MemoryBar.svelte';
  import Meter from '../parts/Meter.svelte';
  import More from '../parts/More.svelte';
  import Page from '../parts/Page.svelte';
  import Problems from '../parts/Problems.svelte';
  import Remote from '../parts/Remote.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { protection } from '../protection.svelte';

  let { view, name }: { view: View; name: string } = $props();
  const RENEW_MS = 30_000;
  const openedMs = Date.now();

  const host = $derived(Object.hasOwn(view.hosts, name) ? view.hosts[name] : undefined);
  const remote = $derived(remoteNodes(view).find((node) => node.name === name));
  const isMember = $derived(['online', 'standby', 'maintenance'].includes(host?.state ?? ''));
  const states = $derived(
    Object.values(view.hosts)
      .map((one) => one.state)
      .join(),
  );
  const details = asked(
    () => (host ? { states, round: Math.trunc((cluster.now - openedMs) / RENEW_MS) } : null),
    async ({ states }) => ({ ...(await hostApi.details(name)), states }),
  );
  const found = $derived(details.value);
  const software = $derived(found?.software);
  const others = $derived(resourcesOn(view, name));

  $effect(() => protection.watch(view));
  const reservedMib = $derived(protection.value?.hosts.find((one) => one.host === name)?.reserved_mib);
  const mib = $derived(hostMemory(view, name, reservedMib));
  const allocatedCpus = $derived(
    Object.values(view.machines).reduce((sum, vm) => sum + (vm.hosts.includes(name) ? (vm.cpus ?? 0) : 0), 0),
  );
  const cpuPercent = $derived(isMember ? host?.cpu_percent : null);
  const counted = (count: number | null | undefined, unit: string) =>
    count == null ? '–' : `${count} ${unit}${count === 1 ? '' : 's'}`;
  const hardware = $derived(
    [
      ['Server', found?.model],
      ['CPU', found?.cpu_model],
      ['System', software?.system],
      ['Kernel', software?.kernel],
      ['Hafen', software?.hafen],
      ['Corosync', software?.corosync],
      ['libvirt', software?.libvirt],
      ['QEMU', software?.qemu],
      ['Xen', software?.xen],
    ].filter(([, value]) => value),
  );

  function bringOnline(title: string, verb: string): void {
    dialog.open({ kind: 'proposals', title, verb, proposals: [{ change: 'online', host: name }] });
  }
</script>

{#if host}
  <Page title={name}>
    {#snippet state()}
      <State tone={toneOf(host.condition)} text={hostState(host).word} />
      {#if host.coordinates}<State tone="neutral" text="coordinator" />{/if}
      {#if software?.needs_reboot}<State tone="warning" text="reboot required" />{/if}
    {/snippet}
    {#snippet facts()}
      {#if found?.addresses.length}<span>{found.addresses.join(', ')}</span>{/if}
      {#if software}<span>Hafen {software.hafen}</span>{/if}
      {#if isMember && host.up_seconds != null}<span>Up {duration(host.up_seconds)}</span>{/if}
      {#if host.location}<span>{host.location}</span>{/if}
      {#if host.reason}<span>{cluster.sentence(host.reason)}</span>{/if}
    {/snippet}
    {#snippet actions()}
      {#if host.state === 'unclean'}
        <a class="button main" href={toFence(name)}>Is {name} off?</a>
      {:else if host.state === 'maintenance'}
        <button class="main" onclick={() => bringOnline(`Resume HA on ${name}`, 'Resume HA')}>Resume HA…</button>
      {:else if host.state === 'standby'}
        <button class="main" onclick={() => bringOnline(`Bring ${name} online`, 'Bring online')}>Bring online…</button>
      {:else if isMember}
        <button onclick={() => evacuate(name)}><Icon name="migrate" />Evacuate…</button>
      {/if}
      {#if isMember && host.state !== 'maintenance'}
        <button onclick={() => reboot(name)}><Icon name="reboot" />Reboot…</button>
      {/if}
      <span data-name={name} data-kind="host">
        <button aria-haspopup="menu" onclick={menuBelow}>More<Icon name="down" /></button>
      </span>
    {/snippet}

    <Problems {view} about={name} />
    <Evacuation {view} {name} isSpare={found?.states === states ? found.is_spare : null} />
    <div class="columns">
      <Card title="CPU and memory">
        <div class="stack">
          <Meter
            label="CPU"
            used={cpuPercent}
            total={100}
            text={cpuPercent == null ? 'unknown' : `${cpuPercent} % used`}
          />
          <MemoryBar memory={mib} hasLegend />
          <table class="data">
            <thead>
              <tr>
                <td></td>
                <th scope="col" class="number">Used</th>
                <th scope="col" class="number">Allocated</th>
                <th scope="col" class="number wraps">Reserved for failover</th>
                <th scope="col" class="number">Total</th>
              </tr>
            </thead>
            <tbody>
              <tr>
                <th scope="row">CPU</th>
                <td class="number">{cpuPercent == null ? '–' : `${cpuPercent} %`}</td>
                <td class="number">{counted(allocatedCpus, 'vCPU')}</td>
                <td class="number">
                  {counted(protection.value && reservedCpus(view, name, protection.value), 'vCPU')}
                </td>
                <td class="number wraps">{counted(found?.cpu_threads, 'thread')}</td>
              </tr>
              <tr>
                <th scope="row">Memory</th>
                {#each [isMember ? mib.usedMib : null, mib.allocatedMib, reservedMib, mib.totalMib] as amount, at (at)}
                  <td class="number">{memory(amount) || '–'}</td>
                {/each}
              </tr>
            </tbody>
          </table>
        </div>
      </Card>
      <HostHealth {view} {name} {details} />
    </div>
    <HostVms {view} {name} />
    <Card title="Load"><LoadCharts kind="host" {name} /></Card>
    <div class="columns">
      <div class="stack">
        <Card title="Hardware and versions">
          <Waiting on={details} what="the hardware" />
          {#if found?.unavailable}<p class="soft">Unknown. {found.unavailable}.</p>{/if}
          {#if hardware.length}
            <dl class="facts">
              {#each hardware as [label, value] (label)}
                <dt>{label}</dt>
                <dd>{value}</dd>
              {/each}
            </dl>
          {/if}
        </Card>
        {#if others.length}
          <Card title="Other resources">
            <table class="data" oncontextmenu={menuAtPointer}>
              <tbody>
                {#each others as [id, resource] (id)}
                  <tr data-name={id} data-kind="resource">
                    <th scope="row"><a href={toResource(id)}>{id}</a><small>{resource.agent}</small></th>
                    <td><State tone={toneOf(resource.condition)} text={resource.state.toLowerCase()} /></td>
                    <td class="menu-cell"><More name={id} /></td>
                  </tr>
                {/each}
              </tbody>
            </table>
          </Card>
        {/if}
      </div>
      <Card title="Activity"><Activity {view} about={name} limit={6} /></Card>
    </div>
  </Page>
{:else if remote}
  <Page title={name}>
    <Problems {view} about={name} />
    <Remote node={remote} />
    <Card title="Activity"><Activity {view} about={name} /></Card>
  </Page>
{:else}
  <Page title="Host not found">
    <p>The cluster has no host named {name}. <a href="/">Go to the Overview</a></p>
  </Page>
{/if}

<style>
  .columns {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 420px), 1fr));
    gap: var(--s4);
    align-items: start;
  }
  table.data .number.wraps {
    white-space: normal;
  }
  tr[data-name] th {
    overflow-wrap: anywhere;
  }
  small {
    display: block;
  }
  .menu-cell {
    width: 32px;
  }
  .menu-cell :global(.dots) {
    position: static;
    opacity: 1;
  }
  @media (max-width: 700px) {
    table.data :is(th, td) {
      padding-inline: var(--s1);
    }
  }
</style>
