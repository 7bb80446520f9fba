<script lang="ts">
  import { api } from '../api';
  import { asked, type Asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { columns } from '../model/board';
  import { capacitySentence } from '../model/checks';
  import { clock } from '../model/format';
  import { problemCount } from '../model/problems';
  import { toFence, toHost } from '../model/route';
  import type { Tone } from '../model/tone';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import DeviceTest from '../parts/DeviceTest.svelte';
  import Findings from '../parts/Findings.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';
  import MemoryBar from '../parts/MemoryBar.svelte';
  import Meter from '../parts/Meter.svelte';
  import Page from '../parts/Page.svelte';
  import Problems from '../parts/Problems.svelte';
  import RecoveryTimes from '../parts/RecoveryTimes.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { protection } from '../protection.svelte';

  let { view }: { view: View } = $props();
  const EXCUSES: Record<string, string> = {
    permission: 'Only an administrator can run this check.',
    'not-available': 'The checks of the host are not available in this lab.',
  };
  let round = $state(0);
  const basis = () => [round, view.about.version, Object.values(view.hosts).map(({ state }) => state)];
  const findings = asked(basis, api.findings);
  const capacity = asked(basis, api.capacity);
  const recovery = asked(basis, api.recovery);
  const parts = [findings, capacity, recovery];
  $effect(() => protection.watch(view));

  const all = $derived([...(findings.value ?? []), ...(capacity.value?.findings ?? [])]);
  const open = $derived(all.filter(({ level }) => level !== 'ok'));
  const passed = $derived(all.filter(({ level }) => level === 'ok'));
  const hosts = $derived(columns(view, [], protection.value).filter((column) => !column.isLost));
  const hasOutage = $derived(problemCount(view).tone === 'bad');
  const result: { tone: Tone; text: string } = $derived.by(() => {
    const some = (level: string) => {
      const count = all.filter((one) => one.level === level).length;
      return count ? `${count} ${level}${count > 1 ? 's' : ''}` : '';
    };
    const text = [some('error'), some('warning')].filter(Boolean).join(', ');
    if (text) return { tone: some('error') ? 'bad' : 'warning', text };
    if (parts.some((one) => one.isWaiting)) return { tone: 'busy', text: 'Checking…' };
    if (parts.some((one) => one.error)) return { tone: 'neutral', text: 'Partly checked' };
    return hasOutage ? { tone: 'bad', text: 'Open problems' } : { tone: 'good', text: 'No errors or warnings' };
  });
</script>

{#snippet progress(on: Asked<unknown>, what: string)}
  {const excuse = $derived(on.error && EXCUSES[on.refusal?.kind ?? ''])}
  {#if excuse}<p class="soft">{excuse}</p>{:else}<Waiting {on} {what} />{/if}
{/snippet}
{#snippet status()}<State {...result} />{/snippet}
{#snippet facts()}<p>Readiness for the next failure, checked from {view.about.host}</p>{/snippet}
{#snippet actions()}
  <button disabled={parts.some((one) => one.isWaiting)} onclick={() => (round += 1)}>
    <Icon name="sync" />Check again
  </button>
{/snippet}

<Page title="Checks" state={status} {facts} {actions}>
  {#if hasOutage}<Problems {view} />{/if}
  <Card title="Findings">
    {@render progress(findings, 'findings')}
    {#if open.length}<Findings findings={open} />{:else if findings.value}<p class="soft">No findings</p>{/if}
    {#if passed.length}
      <details>
        <summary>{passed.length} checks passed</summary>
        <Findings findings={passed} />
      </details>
    {/if}
  </Card>
  <div class="cards">
    <Card title="Capacity">
      {@render progress(capacity, 'capacity')}
      {#if capacity.value}
        <p class="verdict-line">
          <Mark mark={capacity.value.findings.length ? 'look' : 'yes'} />{capacitySentence(capacity.value)}
        </p>
      {/if}
      <ul class="capacity">
        {#each hosts as { name, memory } (name)}
          {const load = $derived(capacity.value?.hosts.find((one) => one.host === name))}
          <li>
            <a href={toHost(name)}>{name}</a>
            <MemoryBar {memory} hasLegend />
            {#if load}
              <Meter
                label="vCPUs"
                used={load.cpus}
                total={load.total_cpus}
                text="{load.cpus} of {load.total_cpus ?? 'unknown'}"
              />
            {/if}
          </li>
        {/each}
      </ul>
    </Card>
    <Card title="Estimated recovery time">
      {@render progress(recovery, 'recovery times')}
      {#if recovery.value}<RecoveryTimes recoveries={recovery.value} />{/if}
    </Card>
  </div>
  <div class="cards">
    <Card title="Last fencing of each host">
      {#if !recovery.value}<p class="soft">{recovery.error ? 'Unknown' : 'Loading…'}</p>{/if}
      <ul class="findings">
        {#each recovery.value ?? [] as { host, fenced } (host)}
          <li>
            <Mark mark={fenced ? (fenced.succeeded ? 'yes' : 'bad') : 'unknown'} />
            <b>{host}</b>
            <span class="soft" title={fenced ? cluster.timed(fenced.text) : undefined}>
              {fenced
                ? `${fenced.succeeded ? 'Succeeded' : 'Failed'}, began at ${clock(fenced.began_ms, cluster.now)}`
                : 'No fencing on record'}
            </span>
            <a class="button" href={toFence(host, true)} aria-label="Drill {host}">Drill…</a>
          </li>
        {/each}
      </ul>
    </Card>
    <DeviceTest />
  </div>
</Page>

<style>
  summary {
    width: fit-content;
    padding: var(--s2) 0 0;
    border: 0;
    color: var(--ink-2);
  }
  .verdict-line {
    display: flex;
    align-items: center;
    gap: var(--s2);
    font-weight: 600;
  }
  .capacity li {
    display: grid;
    grid-template-columns: 64px minmax(0, 1fr) 110px;
    align-items: start;
    gap: var(--s2) var(--s4);
    padding-top: var(--s3);
  }
  .capacity a {
    font-weight: 600;
    overflow-wrap: anywhere;
  }
  .findings li {
    display: flex;
    align-items: center;
    gap: var(--s3);
    padding: var(--s1) 0;
  }
  .findings span {
    flex: 1;
  }
  @media (max-width: 700px) {
    .capacity li {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
