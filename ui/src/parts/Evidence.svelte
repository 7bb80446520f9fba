<script lang="ts">
  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { clock, duration } from '../model/format';
  import type { Evidence } from '../model/types';
  import Icon from './Icon.svelte';

  /** The cluster's knowledge of a host: its links, its fence devices and its earlier fencings. */
  let {
    name,
    round = 0,
    found = $bindable(null),
  }: { name: string; round?: number; found?: Evidence | null } = $props();
  let devices = $state<{ device: string; by: string; succeeded: boolean; answer: string }[]>([]);
  let isAsking = $state(false);
  let error = $state('');
  /** The values that may change the answer: the host's state and its resources. */
  const cause = $derived.by(() => {
    const there = Object.entries(cluster.view?.machines ?? {}).filter(([, machine]) => machine.hosts.includes(name));
    const asks = cluster.view?.problems.filter((problem) => problem.asks_about === name).map((problem) => problem.kind);
    return [
      round,
      cluster.view?.hosts[name]?.state,
      cluster.view?.about.quorate,
      asks,
      ...there.map(([id]) => id),
    ].join();
  });

  $effect(() => {
    if (!cause) return;
    let isCurrent = true;
    api
      .evidence(name)
      .then((reply) => isCurrent && (found = reply))
      .catch((failed: Error) => isCurrent && (error = failed.message));
    return () => (isCurrent = false);
  });

  /** A device that can read the outlet says `on` or `off`. */
  function power(answer: string, succeeded: boolean): string {
    const known: Partial<Record<string, string>> = { on: `${name} has power`, off: `${name} has no power` };
    return known[answer] ?? (answer || (succeeded ? 'answers' : 'does not answer'));
  }

  /** Merges repeated attempts, and adds the devices' replies where they say more. */
  const fencings = $derived(
    (found?.fencings ?? []).filter((one, at, all) => all.findIndex((other) => other.text === one.text) === at),
  );

  async function ask(): Promise<void> {
    isAsking = true;
    error = '';
    try {
      devices = await api.askDevices(name);
    } catch (failed) {
      error = failed instanceof Error ? failed.message : String(failed);
    } finally {
      isAsking = false;
    }
  }
</script>

<section>
  <div class="head">
    <h2>What the cluster knows</h2>
    <button class="quiet" disabled={isAsking} onclick={ask}>
      <Icon name="sync" />{isAsking ? 'Asking …' : 'Ask its fence devices'}
    </button>
  </div>
  {#if error}<p class="red">{error}</p>{/if}
  <ul class="rows signs">
    {#each found?.links ?? [] as link (link.link)}
      <li>
        <b>Network {link.link + 1}</b>
        <span>
          {#if link.connected}connected{:else if link.heard_ms == null}silent since this host's daemon started{:else}
            silent for {duration((cluster.now - link.heard_ms) / 1000)}, since {clock(link.heard_ms, cluster.now)}{/if}
        </span>
      </li>
    {/each}
    {#each devices as device, at (at)}
      <li>
        <b>{device.device}</b><span class={[{ red: !device.succeeded }]}>
          {power(device.answer, device.succeeded)}
        </span>
      </li>
    {/each}
    {#each fencings as fencing, at (at)}
      <li>
        <b>{clock(fencing.began_ms, cluster.now)}</b>
        <span>
          {fencing.text}{#each fencing.tried.filter((tried) => !fencing.text.includes(tried)) as tried, at (at)}<small>
              {tried}
            </small>{/each}
        </span>
      </li>
    {/each}
    {#if found && !found.links.length && !found.fencings.length && !devices.length}
      <li><span></span><span>Nothing beside its state. Its fence devices can be asked.</span></li>
    {/if}
  </ul>
</section>
