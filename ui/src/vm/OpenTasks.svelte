<script lang="ts">
  import { taskStatus } from '../model/task';
  import TaskButtons from '../parts/TaskButtons.svelte';
  import TaskProgress from '../parts/TaskProgress.svelte';
  import { tasks } from '../tasks.svelte';

  /** The open tasks of a resource. `migratesTo` is the target of its migration, which may have no task. */
  let { name, migratesTo }: { name: string; migratesTo?: string | null | undefined } = $props();
</script>

{#each tasks.about(name) as task (task.id)}
  <div class="notice actions open-task tone-{taskStatus(task).tone}">
    <div class="words">
      <button class="link" onclick={() => tasks.show(task.id)}><b>{task.title}</b></button>
      <TaskProgress {task} />
    </div>
    <TaskButtons {task} />
  </div>
{:else}
  {#if migratesTo}<p class="notice tone-busy">The cluster is migrating {name} to {migratesTo}.</p>{/if}
{/each}

<style>
  .words {
    flex: 1 1 260px;
    min-width: 0;
  }
</style>
