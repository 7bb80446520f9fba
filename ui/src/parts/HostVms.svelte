<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { menuAtPointer } from '../keys';
  import { age, memory } from '../model/format';
  import { failoverTime, sortedRows, vmRows, type SortKey } from '../model/host';
  import { toResource } from '../model/route';
  import { toneOfMark } from '../model/tone';
  import type { View } from '../model/types';
  import { protection } from '../protection.svelte';
  import Card from './Card.svelte';
  import More from './More.svelte';
  import State from './State.svelte';

  let { view, name }: { view: View; name: string } = $props();
  let key = $state<SortKey>('name');
  let isDescending = $state(false);
  const rows = $derived(sortedRows(vmRows(view, name, protection.value), key, isDescending));
  const isLost = $derived(view.hosts[name]?.state === 'unclean');
  const columns: { id: SortKey; label: string; isNumber?: true; isExtra?: true }[] = $derived([
    { id: 'name', label: 'Name' },
    { id: 'state', label: 'State' },
    { id: 'cpu', label: 'CPU', isNumber: true, isExtra: true },
    { id: 'memory', label: 'Memory', isNumber: true, isExtra: true },
    { id: 'uptime', label: 'Uptime', isNumber: true, isExtra: true },
    { id: 'target', label: isLost ? 'After fencing' : `If ${name} fails` },
    { id: 'time', label: 'Recovery time', isNumber: true, isExtra: true },
  ]);

  function sortBy(wanted: SortKey): void {
    isDescending = key === wanted && !isDescending;
    key = wanted;
  }
</script>

<Card title="VMs" isFull>
  {#if rows.length}
    <table class="data" oncontextmenu={menuAtPointer}>
      <thead>
        <tr>
          {#each columns as { id, label, isNumber, isExtra } (id)}
            <th
              scope="col"
              class={[id, { number: isNumber, extra: isExtra }]}
              aria-sort={key === id ? (isDescending ? 'descending' : 'ascending') : undefined}
            >
              <button onclick={() => sortBy(id)}>
                {label}{#if key === id}<span aria-hidden="true">{isDescending ? '↓' : '↑'}</span>{/if}
              </button>
            </th>
          {/each}
          <th scope="col" class="menu-cell"><span class="visually-hidden">Actions</span></th>
        </tr>
      </thead>
      <tbody>
        {#each rows as { name: id, vm, shown, failover } (id)}
          <tr data-name={id} data-kind="machine">
            <th scope="row"><a href={toResource(id)}>{id}</a></th>
            <td><State tone={toneOfMark(shown.mark)} text={shown.mayRun ? 'unknown' : shown.word || 'running'} /></td>
            <td class="number extra">{isLost || vm.cpu_percent == null ? '–' : `${vm.cpu_percent} %`}</td>
            <td class="number extra">{memory(vm.memory_mib) || '–'}</td>
            <td class="number extra">{(!isLost && age(vm.since_ms, cluster.now)) || '–'}</td>
            <td class="target">
              {#if !failover}<span class="soft">{protection.error ? 'Unknown' : 'Calculating…'}</span>
              {:else if failover.target}
                Restarts on {failover.target}
                {#if !isLost}<small class="compact">{failoverTime(failover)}</small>{/if}
                {#if failover.reason}<small class="amber">{failover.reason}</small>{/if}
              {:else if isLost && vm.next_host}Restarts on {vm.next_host}
              {:else}<b class="red">Not protected</b><small>{failover.reason}</small>{/if}
            </td>
            <td class="number extra">{(!isLost && failover && failoverTime(failover)) || '–'}</td>
            <td class="menu-cell"><More name={id} /></td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if protection.error}<p class="soft">The failovers cannot be calculated. {protection.error}</p>{/if}
  {:else}
    <p class="soft">
      {isLost || !view.about.quorate ? `No VM is known to run on ${name}.` : `No VM is running on ${name}.`}
    </p>
  {/if}
</Card>

<style>
  thead button {
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    white-space: normal;
  }
  thead [aria-sort] button {
    color: var(--ink);
  }
  tbody th {
    overflow-wrap: anywhere;
  }
  table.data .target {
    padding-left: var(--s6);
  }
  small {
    display: block;
  }
  .compact {
    display: none;
  }
  .menu-cell {
    position: relative;
    width: 32px;
  }
  .menu-cell :global(.dots) {
    position: static;
    opacity: 1;
  }
  @media (max-width: 700px) {
    .extra {
      display: none;
    }
    .compact {
      display: block;
    }
    table.data .target {
      padding-left: var(--s2);
    }
  }
</style>
