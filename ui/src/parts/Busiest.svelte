<script lang="ts">
  import { memory } from '../model/format';
  import { busiest } from '../model/overview';
  import { toHost, toResource } from '../model/route';
  import type { View } from '../model/types';

  let { view }: { view: View } = $props();
  const vms = $derived(busiest(view));
  const longest = $derived(Math.max(100, vms[0]?.[1].cpu_percent ?? 0));
</script>

{#if vms.length}
  <table class="data">
    <thead>
      <tr><th>VM</th><th>Host</th><th class="load">CPU (100 % = 1 core)</th><th class="number">Memory used</th></tr>
    </thead>
    <tbody>
      {#each vms as [name, vm] (name)}
        <tr>
          <th scope="row"><a href={toResource(name)}>{name}</a></th>
          <td>
            {#if vm.hosts[0]}<a href={toHost(vm.hosts[0])}>{vm.hosts[0]}</a>{/if}
          </td>
          <td>
            <div><span><i style:width="{(100 * (vm.cpu_percent ?? 0)) / longest}%"></i></span>{vm.cpu_percent} %</div>
          </td>
          <td class="number">{memory(vm.used_mib) || 'unknown'}</td>
        </tr>
      {/each}
    </tbody>
  </table>
{:else}
  <p class="soft">No VM has reported its load.</p>
{/if}

<style>
  th[scope='row'] {
    overflow-wrap: anywhere;
  }
  .load {
    width: 36%;
  }
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 44px;
    align-items: center;
    text-align: right;
  }
  span {
    display: flex;
    height: 8px;
    overflow: hidden;
    border-radius: 4px;
    background: var(--sunk);
  }
  i {
    background: var(--blue-fill);
  }
</style>
