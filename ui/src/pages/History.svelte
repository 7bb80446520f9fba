<script lang="ts">
  import { activity, timeline } from '../api/incident';
  import { messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { download } from '../download';
  import { followed } from '../followed.svelte';
  import Choice from '../forms/Choice.svelte';
  import { clock } from '../model/format';
  import { asCsv } from '../model/incident';
  import { namesInEvents } from '../model/resources';
  import { toHistory, type Route } from '../model/route';
  import type { View } from '../model/types';
  import ActivityRows from '../parts/ActivityRows.svelte';
  import Card from '../parts/Card.svelte';
  import Coverage from '../parts/Coverage.svelte';
  import Icon from '../parts/Icon.svelte';
  import Lanes from '../parts/Lanes.svelte';
  import Page from '../parts/Page.svelte';
  import PastPlans from '../parts/PastPlans.svelte';
  import Problem from '../parts/Problem.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view, route }: { view: View; route: Extract<Route, { page: 'history' }> } = $props();
  const HOUR_MS = 3_600_000;
  /** The number of entries that are shown at first and added by each click, and the limit of a reply. */
  const [ENTRIES_SHOWN, ENTRIES_MAXIMUM] = [50, 5_000];
  const KINDS = {
    '': 'All entries',
    failures: 'Failures',
    changes: 'Changes',
    migrations: 'Migrations',
    tasks: 'Tasks',
  };
  let search = $state('');
  let kind = $state('');
  let limit = $state(ENTRIES_SHOWN);
  let showsPlans = $state(false);
  let exportError = $state('');
  const selection = $derived({
    about: route.about && [...namesInEvents(view, route.about)].join(),
    from: route.from,
    to: route.to,
  });
  const query = $derived({ ...selection, search, kind, minor: true });
  const found = followed(
    () => view,
    () => ({ ...query, limit }),
    activity,
  );
  const chart = followed(
    () => view,
    () => selection,
    timeline,
  );

  const go = (change: Partial<typeof route>) => desk.go(toHistory({ ...route, ...change }), false, false);
  const local = (ms: number) =>
    ms ? new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16) : '';

  async function save(): Promise<void> {
    try {
      download('history.csv', 'text/csv', asCsv((await activity({ ...query, limit: ENTRIES_MAXIMUM })).entries));
      exportError = '';
    } catch (error) {
      exportError = messageOf(error);
    }
  }
</script>

<Page title={route.about ? `History of ${route.about}` : 'History'}>
  {#snippet facts()}
    {#if found.value}<span>The logs reach back to {clock(found.value.coverage.since_ms, cluster.now)}</span>{/if}
    {#if route.about}<a href={toHistory({ ...route, about: '' })}>Whole cluster</a>{/if}
  {/snippet}
  {#snippet actions()}
    <button onclick={() => go({ from: Date.now() - HOUR_MS, to: 0 })}>Last hour</button>
    <button onclick={() => go({ from: Date.now() - 24 * HOUR_MS, to: 0 })}>Last 24 hours</button>
    <button onclick={() => go({ from: 0, to: 0 })}>All time</button>
    {#each [['from', 'From'], ['to', 'To']] as const as [end, label] (end)}
      <label>
        {label}
        <input
          type="datetime-local"
          value={local(route[end])}
          onchange={(event) => go({ [end]: Math.max(0, new Date(event.currentTarget.value).getTime() || 0) })}
        />
      </label>
    {/each}
  {/snippet}
  <Coverage coverage={found.value?.coverage} />
  {#if chart.value?.lanes.length}
    <Card title="Timeline">
      {#snippet actions()}<small class="soft">Only objects with events are shown.</small>{/snippet}
      <Lanes timeline={chart.value} />
    </Card>
  {/if}
  <Card title="Activity">
    {#snippet actions()}
      <div class="filters">
        <input type="search" aria-label="Search the activity" placeholder="Search the activity" bind:value={search} />
        <Choice label="Kind of entry" value={kind} among={KINDS} choose={(one) => (kind = one)} />
        <button onclick={save} disabled={!found.value?.total}><Icon name="download" />Export CSV</button>
      </div>
    {/snippet}
    <Unavailable on={found} what="the history" role="viewer" />
    {#if exportError}<Problem error={exportError} retry={save} />{/if}
    {#if found.value}
      {const { entries, total } = $derived(found.value)}
      {#if total}<ActivityRows {entries} isFull />
      {:else}<p class="no-rows" role="status">{search || kind ? 'No results' : 'No events in this period'}</p>{/if}
      {#if total > entries.length && limit < ENTRIES_MAXIMUM}
        <p class="older">
          <button onclick={() => (limit += ENTRIES_SHOWN)}>Show older entries</button>
          <span class="soft">{entries.length} of {total}</span>
        </p>
      {/if}
    {/if}
  </Card>
  {#if chart.value?.plans.length}
    <Card title="Plans">
      {#if showsPlans}<PastPlans plans={chart.value.plans} isFailure={false} />
      {:else}<button onclick={() => (showsPlans = true)}>Show the scheduler's plans</button>{/if}
    </Card>
  {/if}
</Page>

<style>
  label,
  .older {
    display: flex;
    align-items: center;
    gap: var(--s2);
  }
  .older {
    padding-top: var(--s2);
  }
  label input {
    width: auto;
  }
  .filters {
    display: grid;
    grid-template-columns: 240px 140px auto;
    gap: var(--s2);
  }
  @media (max-width: 700px) {
    .filters {
      grid-template-columns: 1fr auto;
      padding-bottom: var(--s1);
    }
    .filters input {
      grid-column: 1 / -1;
    }
    label {
      display: grid;
      grid-template-columns: 36px 1fr;
      width: 100%;
    }
  }
</style>
