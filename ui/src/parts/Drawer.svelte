<script lang="ts">
  import { tick } from 'svelte';

  import { cluster } from '../cluster.svelte';
  import { clock, duration } from '../model/format';
  import { taskMessage, taskStatus } from '../model/task';
  import { runs } from '../runs.svelte';
  import { desk } from '../desk.svelte';
  import { tasks } from '../tasks.svelte';
  import Icon from './Icon.svelte';
  import RunOutcome from './RunOutcome.svelte';
  import State from './State.svelte';
  import TaskButtons from './TaskButtons.svelte';
  import TaskLog from './TaskLog.svelte';
  import TaskProgress from './TaskProgress.svelte';

  /** The tasks of the cluster, and the actions of this page that have no task. Open ones come first. */
  const rows = $derived(
    [
      ...tasks.all.map((task) => ({ key: task.id, task, run: null, isOpen: !task.is_ended, atMs: task.created_ms })),
      ...runs.withoutTask.map((run) => ({
        key: `run-${run.id}`,
        task: null,
        run,
        isOpen: run.state === 'running',
        atMs: run.beganMs,
      })),
    ].sort((one, other) => Number(other.isOpen) - Number(one.isOpen) || other.atMs - one.atMs),
  );
  let drawer: HTMLElement;

  $effect(() => {
    if (tasks.selected)
      void tick().then(() => drawer?.querySelector('.details')?.parentElement?.scrollIntoView({ block: 'nearest' }));
  });
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<aside class="drawer" id="drawer" aria-label="Tasks" tabindex="0" inert={cluster.isCutOff} bind:this={drawer}>
  <div class="columns heads" aria-hidden="true">
    <span>Task</span><span>Status</span><span>Progress or result</span><span>User</span><span>Started</span><span>
      Duration
    </span>
  </div>
  <ul>
    {#each rows as { key, task, run, atMs } (key)}
      {const isShown = $derived(tasks.selected === key)}
      <li>
        <div class="columns">
          <button class="toggle" aria-expanded={isShown} onclick={() => (tasks.selected = isShown ? null : key)}>
            <Icon name={isShown ? 'down' : 'right'} /><span>{task?.title ?? run?.title}</span>
          </button>
          <span><State {...taskStatus(task ?? run ?? { state: '' })} /></span>
          {#if task && !task.is_ended}
            <div class="doing"><TaskProgress {task} /><TaskButtons {task} /></div>
          {:else}
            {const step = $derived(run?.steps.find(({ isDone }) => !isDone) ?? run?.steps.at(-1))}
            <span class="result">
              {(task && taskMessage(task)) ??
                run?.error ??
                run?.message ??
                (step ? `${step.subject} ${step.text}` : '')}
            </span>
          {/if}
          <span class="fact">{task?.user ?? desk.user}</span>
          <span class="fact">{clock(atMs, cluster.now)}</span>
          <span class="fact">{task ? duration(((task.ended_ms ?? cluster.now) - atMs) / 1000) : ''}</span>
        </div>
        {#if isShown}
          <div class="details">
            {#if task}<TaskLog {task} />{:else if run}<RunOutcome {run} />{/if}
          </div>
        {/if}
      </li>
    {:else}<li class="details soft">No recent tasks</li>{/each}
  </ul>
</aside>

<style>
  .drawer {
    position: fixed;
    inset: auto 0 var(--status-bar);
    z-index: 6;
    height: var(--drawer);
    overflow-y: auto;
    border-top: 1px solid var(--line-strong);
    background: var(--surface);
    scroll-padding-top: 30px;
    outline-offset: -2px;
  }
  .columns {
    display: grid;
    grid-template-columns: minmax(0, 3fr) 136px minmax(0, 4fr) 88px 112px 80px;
    align-items: center;
    gap: 0 var(--s3);
    min-height: 34px;
    padding: 2px var(--s4);
  }
  .heads {
    position: sticky;
    top: 0;
    min-height: 28px;
    background: var(--sunk);
    font: 600 var(--t-small) var(--sans);
    color: var(--ink-2);
  }
  li {
    border-bottom: 1px solid var(--line);
  }
  .toggle {
    justify-content: start;
    min-height: 28px;
    padding: 0;
    border: 0;
    background: none;
    font-weight: 600;
  }
  .toggle span,
  .result,
  .fact {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .result,
  .fact {
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
  }
  .doing {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: var(--s3);
  }
  .details {
    padding: var(--s2) var(--s4) var(--s2) 38px;
    background: var(--page);
  }
  @media (max-width: 900px) {
    .columns {
      display: flex;
      flex-wrap: wrap;
      padding: var(--s1) var(--s3) var(--s2);
    }
    .heads {
      display: none;
    }
    .toggle {
      flex: 1 1 50%;
      min-width: 0;
      min-height: 36px;
    }
    .doing,
    .result {
      flex: 1 0 100%;
    }
  }
</style>
