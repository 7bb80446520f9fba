<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { deviceHealth, lastContact } from '../model/host';
  import type { Evidence } from '../model/types';
  import Card from './Card.svelte';
  import Icon from './Icon.svelte';
  import Waiting from './Waiting.svelte';

  /** The cluster's knowledge of a host: its last contact, its power state and its fencings. */
  let { found }: { found: Evidence } = $props();
  const OUTCOMES: Record<string, string> = {
    pending: 'In progress',
    succeeded: 'Succeeded',
    failed: 'Failed',
    'too-weak': 'Power-off not confirmed',
  };
  let testedMs = $state(0);
  const answers = asked(
    () => testedMs || null,
    () => api.askDevices(found.host),
  );
  const last = $derived(found.fencings[0]);
  /** The texts of the fencings and their devices, without repeats. */
  const details = $derived([
    ...new Set(found.fencings.flatMap(({ text, tried }) => [text, ...tried.filter((one) => !text.includes(one))])),
  ]);
</script>

<Card title="Evidence">
  {#snippet actions()}
    <button disabled={answers.isWaiting} onclick={() => (testedMs = Date.now())}>
      <Icon name="sync" />Check power state
    </button>
  {/snippet}
  <dl class="facts">
    <dt>Last contact</dt>
    <dd>{lastContact(found.links, cluster.now)}</dd>
    {#each found.links.length > 1 ? found.links : [] as link (link.link)}
      <dt>Cluster link {link.link}</dt>
      <dd>
        {link.connected
          ? 'Connected'
          : `Not connected. Last contact ${lastContact([link], cluster.now).replace('Unknown', 'unknown')}`}
      </dd>
    {/each}
    <dt>Power state</dt>
    <dd aria-live="polite">
      {#if !testedMs}Not checked yet{:else}<Waiting on={answers} what="the power state" />{/if}
      {#each answers.value?.map(deviceHealth) ?? [] as { tone, name, text }, at (at)}
        <p class={{ red: tone === 'bad' }}><b>{name}</b> {text}</p>
      {/each}
      {#if answers.value?.length === 0}No fence device can read it{/if}
    </dd>
    <dt>Last fencing</dt>
    <dd>
      {#if !last}No fencing history
      {:else if last.confirmed_by}Confirmed off by {last.confirmed_by.split(':')[0]} at {clock(
          last.began_ms,
          cluster.now,
        )}
      {:else}
        {OUTCOMES[last.outcome] ?? 'Result unknown'}, began at {clock(
          last.began_ms,
          cluster.now,
        )}{found.failed_fencings > 1 ? ` (${found.failed_fencings} failed attempts on record)` : ''}
      {/if}
    </dd>
  </dl>
  {#if details.length}
    <details>
      <summary>Details</summary>
      {#each details as text (text)}<p class="small">{cluster.timed(text)}</p>{/each}
    </details>
  {/if}
</Card>

<style>
  details p {
    padding-top: var(--s2);
    overflow-wrap: anywhere;
  }
  summary {
    border-bottom: 0;
    border-top: 1px solid var(--line);
  }
</style>
