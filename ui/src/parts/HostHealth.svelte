<script lang="ts">
  import { api } from '../api';
  import { asked, type Asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { evidenceKey, fenceHealth, healthOf, poolHealth } from '../model/host';
  import type { Schemas, View } from '../model/types';
  import Card from './Card.svelte';
  import HealthList from './HealthList.svelte';
  import Icon from './Icon.svelte';
  import Loading from './Loading.svelte';
  import Waiting from './Waiting.svelte';

  let { view, name, details }: { view: View; name: string; details: Asked<Schemas['HostDetails']> } = $props();
  let testedMs = $state(0);
  const evidence = asked(
    () => evidenceKey(view, name),
    () => api.evidence(name),
  );
  const answers = asked(
    () => testedMs || null,
    () => api.askDevices(name),
  );
  const unavailable = $derived(details.value?.unavailable);
  const lines = $derived([
    ...(unavailable ? [{ tone: 'neutral' as const, name: 'Links and paths', text: `Unknown. ${unavailable}` }] : []),
    ...(details.value?.health.map(healthOf) ?? []),
    ...(view.pools ?? []).map(poolHealth),
    ...(evidence.value
      ? fenceHealth(view, evidence.value, answers.isWaiting ? [] : (answers.value ?? []), testedMs, cluster.now)
      : []),
  ]);
  const tone = $derived((['bad', 'warning'] as const).find((worst) => lines.some((line) => line.tone === worst)));
</script>

<Card title="Health" {tone}>
  {#snippet actions()}
    {#if evidence.value?.devices.length}
      <button
        disabled={answers.isWaiting}
        onclick={() => (testedMs = Date.now())}
        title="Checks that the device responds. No host is powered off."
      >
        <Icon name="sync" />Test fence device
      </button>
    {/if}
  {/snippet}
  <Waiting on={details} what="the health of {name}" />
  {#if lines.length}<HealthList {lines} />{/if}
  {#if evidence.error}<Waiting on={evidence} />{/if}
  {#if testedMs && answers.isWaiting}<Loading text="Testing…" />{:else if answers.error}<Waiting on={answers} />{/if}
</Card>
