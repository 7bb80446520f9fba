<script lang="ts">
  import type { VmDetails } from '../api/vm';
  import type { Asked } from '../asked.svelte';
  import { sizeText } from '../model/sizes';
  import type { Schemas } from '../model/types';
  import Card from '../parts/Card.svelte';

  type Props = {
    details: VmDetails;
    guest: Schemas['GuestFacts'] | null | undefined;
    isAskingGuest: boolean;
    sizes: Asked<Record<string, number>>;
  };
  let { details, guest, isAskingGuest, sizes }: Props = $props();
  const MEDIA: Record<string, string> = { cd: 'CD', 'read-only': 'Read-only', shared: 'Shared' };
  const SOURCES: Record<string, string> = { lease: 'DHCP lease', arp: 'ARP' };
  const { cards, media } = $derived(details.devices);
  const addresses = $derived(guest?.addresses ?? []);
  const others = $derived(addresses.filter(({ mac }) => !mac || !cards.some((card) => card.mac === mac)));
</script>

<Card title="Disks">
  {#if details.disks.length + media.length}
    <table class="data">
      <thead><tr><th>Disk</th><th class="number">Size</th><th>Pool</th><th>Path</th></tr></thead>
      <tbody>
        {#each details.disks as disk, at (at)}
          {const mib = $derived(sizes.value?.[disk.name])}
          <tr>
            <th scope="row">{disk.name}</th>
            <td class="number">{mib != null ? sizeText(mib) : sizes.isWaiting ? 'Loading…' : 'Unknown'}</td>
            <td>
              {disk.pool ?? 'None'}
              {#if disk.pool_kind === 'drbd'}<small>replicated by DRBD</small>{/if}
            </td>
            <td><code>{disk.path}</code></td>
          </tr>
        {/each}
        {#each media as medium, at (at)}
          <tr>
            <th scope="row">{medium.name}</th>
            <td colspan="2">{MEDIA[medium.kind]}</td>
            <td><code>{medium.path}</code></td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else}<p class="soft">No disks</p>{/if}
</Card>
<Card title="Network">
  {#if cards.length}
    <table class="data">
      <thead><tr><th>Bridge</th><th>MAC address</th><th>IP address</th></tr></thead>
      <tbody>
        {#each cards as card, at (at)}
          <tr>
            <th scope="row">{card.network ?? 'Default'} <small>{card.model}</small></th>
            <td>
              {#if card.mac}<code>{card.mac}</code>{:else}Chosen at each start{/if}
            </td>
            <td>
              {#each addresses.filter(({ mac }) => mac && mac === card.mac) as { address, source }, at (at)}
                <div><code>{address}</code> <small>{SOURCES[source]}</small></div>
              {:else}{isAskingGuest ? 'Loading…' : 'Unknown'}{/each}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else}<p class="soft">No network cards</p>{/if}
  {#if others.length}
    <p class="small">Other addresses in the guest: {others.map(({ address }) => address).join(', ')}</p>
  {/if}
</Card>

<style>
  code {
    overflow-wrap: anywhere;
  }
</style>
