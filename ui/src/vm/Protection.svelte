<script lang="ts">
  import { availability } from '../api/incident';
  import type { VmDetails } from '../api/vm';
  import { cluster } from '../cluster.svelte';
  import { followed } from '../followed.svelte';
  import { backupAge } from '../model/backupAge';
  import { age, clock, duration } from '../model/format';
  import { configured } from '../model/resources';
  import { toFence, toIncident, toResource } from '../model/route';
  import type { View } from '../model/types';
  import { percentText, protectionOf } from '../model/vm';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Loading from '../parts/Loading.svelte';
  import Problem from '../parts/Problem.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { protection } from '../protection.svelte';

  let { view, name, details }: { view: View; name: string; details: VmDetails | undefined } = $props();
  $effect(() => protection.watch(view));
  const verdict = $derived(protectionOf(view, name, details, protection.value));
  const backup = $derived(backupAge(view.machines[name] ?? {}, cluster.now));
  const past = followed(
    () => view,
    () => configured(name),
    availability,
  );
</script>

<Card title={verdict?.title ?? 'Protection'} tone={verdict?.tone}>
  <div class="body">
    {#if verdict}
      <p class="forecast">{verdict.text}</p>
      {#if verdict.reason}<p class="soft"><Coded text={cluster.sentence(verdict.reason)} /></p>{/if}
      {#if verdict.awaited}
        <div class="actions">
          {#each verdict.awaited as host (host)}<a class="button main" href={toFence(host)}>Is {host} off?</a>{/each}
        </div>
      {:else if verdict.tone === 'warning' && verdict.reason}
        <a href={toResource(name, 'placement')}>Review the placement</a>
      {/if}
    {:else if protection.error}<Problem error={protection.error} />
    {:else}<Loading text="Calculating…" />{/if}
    <Waiting on={past} what="availability" />
    <dl class="facts">
      <dt>Last backup</dt>
      <dd><a class={{ red: backup.tone === 'bad' }} href={toResource(name, 'backups')}>{backup.text}</a></dd>
      {#if past.value}
        {const { last_failover: last, percent, since_ms: since } = $derived(past.value)}
        <dt>Last failover</dt>
        <dd>
          {#if last}
            <a href={toIncident(last.incident)}>{clock(last.at_ms, cluster.now)}</a>{last.down_ms == null
              ? ''
              : `, ${duration(Math.max(1, last.down_ms / 1000))} down`}
          {:else}None on record{/if}
        </dd>
        <dt>Availability</dt>
        <dd>
          {#if percent == null}Not measured yet
          {:else}<b>{percentText(percent)}</b> in {age(since, cluster.now)}{/if}
        </dd>
      {/if}
    </dl>
  </div>
</Card>

<style>
  .body {
    display: grid;
    gap: var(--s2);
    overflow-wrap: anywhere;
  }
  .forecast {
    font: var(--t-lead) var(--sans);
  }
</style>
