<script lang="ts">
  import { onMount } from 'svelte';

  import { alerts } from '../api/admin';
  import { messageOf } from '../asked.svelte';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import State from '../parts/State.svelte';

  /** Sends a test message to a target from this host, and on request from the others. */
  let { view, target, close }: { view: View; target: string; close: () => void } = $props();
  /** A delivery can take 30 s, and the server gives a user only a few threads. */
  const PARALLEL_MAXIMUM = 3;
  /** By host: the error, null for a success, or undefined while it is being sent. */
  const results = $state<Record<string, { error?: string | null }>>({});
  let isOpen = true;
  const untested = $derived(Object.keys(view.hosts).filter((host) => !Object.hasOwn(results, host)));

  function send(hosts: readonly string[]): void {
    const queue = [...hosts];
    for (const host of queue) results[host] = {};
    const work = async () => {
      for (let host = queue.shift(); host !== undefined && isOpen; host = queue.shift()) {
        results[host] = { error: await alerts.test(target, host).then(({ error }) => error ?? null, messageOf) };
      }
    };
    for (let worker = 0; worker < PARALLEL_MAXIMUM; worker++) void work();
  }

  onMount(() => {
    send([view.about.host]);
    return () => (isOpen = false);
  });
</script>

<Card title="Test of {target}">
  {#snippet actions()}
    {#if untested.length}<button onclick={() => send(untested)}>Test from the other hosts</button>{/if}
    <button class="quiet" onclick={close}>Close</button>
  {/snippet}
  <table class="data stacked" aria-live="polite">
    <thead><tr><th>Sent from</th><th>Result</th><th>Details</th></tr></thead>
    <tbody>
      {#each Object.entries(results) as [host, { error }] (host)}
        <tr>
          <th scope="row">{host}</th>
          <td>
            {#if error === undefined}<State tone="busy" text="Sending" />
            {:else if error === null}<State tone="good" text="Accepted" />
            {:else}<State tone="bad" text="Failed" />{/if}
          </td>
          <td class="wraps"><Coded text={error ?? ''} /></td>
        </tr>
      {/each}
    </tbody>
  </table>
  <p class="footnote">Any host can become the sender of alerts, so each one should pass.</p>
</Card>
