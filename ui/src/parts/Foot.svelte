<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { duration } from '../model/format';
  import { progressText, taskStatus } from '../model/task';
  import { runs } from '../runs.svelte';
  import { tasks } from '../tasks.svelte';
  import Icon from './Icon.svelte';
  import State from './State.svelte';

  /** Time for which the bar shows the last outcome, in milliseconds. */
  const RECENT_MS = 10 * 60_000;

  const about = $derived(cluster.view?.about);
  const hosts = $derived(Object.values(cluster.view?.hosts ?? {}));
  const present = $derived(hosts.filter((host) => !['unclean', 'offline'].includes(host.state)).length);
  const all = $derived([
    ...tasks.all.map((task) => ({
      ...task,
      atMs: task.ended_ms ?? task.created_ms,
      detail: task.is_ended ? '' : progressText(task),
    })),
    ...runs.withoutTask.map((run) => ({
      ...run,
      atMs: run.stableSinceMs,
      is_ended: run.state !== 'running',
      detail: '',
    })),
  ]);
  const open = $derived(all.filter((one) => !one.is_ended));
  const last = $derived(all.toSorted((one, other) => other.atMs - one.atMs)[0]);
  const shown = $derived(
    open.find(({ state }) => state === 'halted') ??
      open[0] ??
      (last && cluster.now - last.atMs < RECENT_MS ? last : null),
  );
</script>

<footer class="foot">
  <button aria-expanded={tasks.isDrawerOpen} onclick={() => (tasks.isDrawerOpen = !tasks.isDrawerOpen)}>
    <Icon name={tasks.isDrawerOpen ? 'down' : 'tasks'} />Tasks{open.length ? ` (${open.length})` : ''}
  </button>
  <span class="latest">
    {#if shown && !tasks.isDrawerOpen}
      <State {...taskStatus(shown)} />
      <span>{shown.title}{shown.detail && shown.detail !== shown.title ? ` · ${shown.detail}` : ''}</span>
    {/if}
  </span>
  {#if about}
    <span class="extra">Configuration {about.version}</span>
    <span class="extra">Coordinator {about.coordinator ?? 'none'}</span>
    <span class={about.quorate ? 'extra' : 'red'}>
      {about.quorate ? 'Quorum' : 'No quorum'}: {present} of {hosts.length} hosts
    </span>
  {/if}
  {#if cluster.isQuiet}
    <b class="red">No response for {duration(cluster.age / 1000)}</b>
  {:else if about}
    <span class="live extra">Connected to {about.host} as {desk.user}</span>
  {/if}
</footer>

<style>
  .foot {
    position: fixed;
    inset: auto 0 0;
    z-index: 6;
    display: flex;
    align-items: center;
    gap: var(--s4);
    height: var(--status-bar);
    padding-right: var(--s4);
    border-top: 1px solid var(--line);
    background: var(--surface);
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
    white-space: nowrap;
  }
  button {
    align-self: stretch;
    min-height: 0;
    padding: 0 var(--s4);
    border: 0;
    border-right: 1px solid var(--line);
    border-radius: 0;
    color: var(--ink);
    font-weight: 600;
    outline-offset: -2px;
  }
  .latest {
    display: flex;
    flex: 1;
    align-items: center;
    gap: var(--s2);
    min-width: 0;
    overflow: hidden;
  }
  .latest > span {
    overflow: hidden;
    text-overflow: ellipsis;
  }
  .live::before {
    content: '';
    display: inline-block;
    width: 8px;
    height: 8px;
    margin-right: 6px;
    border-radius: 50%;
    background: var(--green-fill);
  }
  @media (max-width: 900px) {
    .foot {
      gap: var(--s2);
    }
    .extra {
      display: none;
    }
  }
</style>
