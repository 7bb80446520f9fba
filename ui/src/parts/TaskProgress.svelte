<script lang="ts">
  import { percentOf, progressText } from '../model/task';
  import type { TaskView } from '../model/types';

  /** The current step of an open task, with a bar if the step can be measured. */
  let { task }: { task: TaskView } = $props();
  const percent = $derived(percentOf(task));
</script>

<div class="task-progress">
  <span>{progressText(task)}</span>
  {#if percent !== null}
    <div role="progressbar" aria-label={task.title} aria-valuenow={percent} aria-valuemin="0" aria-valuemax="100">
      <i style:width="{percent}%"></i>
    </div>
  {/if}
</div>

<style>
  .task-progress {
    display: grid;
    gap: 3px;
    min-width: 0;
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
    overflow-wrap: anywhere;
  }
  [role='progressbar'] {
    display: flex;
    height: 6px;
    overflow: hidden;
    border-radius: 3px;
    background: var(--sunk);
  }
  i {
    background: var(--blue-fill);
    transition: width var(--move) var(--ease);
  }
</style>
