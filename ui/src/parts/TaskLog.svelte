<script lang="ts">
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { taskMessage } from '../model/task';
  import type { TaskView } from '../model/types';
  import { tasks } from '../tasks.svelte';
  import Coded from './Coded.svelte';
  import Waiting from './Waiting.svelte';

  let { task }: { task: TaskView } = $props();

  /** Interval at which the log of an open task is fetched again, in milliseconds. */
  const REFRESH_MS = 3_000;
  const whole = asked(
    () => ({ id: task.id, state: task.state, turn: task.is_ended ? 0 : Math.floor(cluster.now / REFRESH_MS) }),
    ({ id }) => tasks.load(id),
  );
</script>

<p class="small">Task <code>{task.id}</code>{task.host ? `, run by ${task.host}` : ''}</p>
{#if task.message}<p class="message"><Coded text={taskMessage(task)} /></p>{/if}
<Waiting on={whole} what="the log" />
{#if whole.value}
  <ol>
    {#each whole.value.log as line, at (at)}
      <li class={{ amber: line.is_warning }}>
        <time>{clock(line.time_ms, cluster.now)}&nbsp;</time><span>
          {line.is_warning ? 'Warning: ' : ''}{line.text}
        </span>
      </li>
    {:else}<li>The log is empty.</li>{/each}
  </ol>
{/if}

<style>
  ol {
    margin-top: var(--s1);
    font: 0.8125rem/1.25rem var(--mono);
  }
  li,
  .message {
    white-space: pre-line;
    overflow-wrap: anywhere;
  }
  time {
    color: var(--ink-3);
  }
</style>
