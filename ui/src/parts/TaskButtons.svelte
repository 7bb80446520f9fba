<script lang="ts">
  import { messageOf } from '../asked.svelte';
  import type { TaskView } from '../model/types';
  import { tasks } from '../tasks.svelte';

  /** The buttons that cancel and resume an open task. */
  let { task }: { task: TaskView } = $props();
  let error = $state('');
  let isSending = $state(false);

  async function send(what: 'cancel' | 'resume'): Promise<void> {
    [isSending, error] = [true, ''];
    await tasks[what](task.id).catch((failed: unknown) => (error = messageOf(failed)));
    isSending = false;
  }
</script>

<div class="actions">
  {#if task.state === 'halted'}<button disabled={isSending} onclick={() => send('resume')}>Resume task</button>{/if}
  {#if task.is_cancel_requested && task.state !== 'halted'}
    <small>{task.can_cancel || task.state === 'undoing' ? 'Cancelling…' : 'Cancels when a step allows it'}</small>
  {:else if task.state !== 'undoing'}
    <button disabled={isSending} onclick={() => send('cancel')}>Cancel task</button>
  {/if}
  {#if error}<span class="red" role="alert">{error}</span>{/if}
</div>

<style>
  @media (pointer: fine) {
    button {
      min-height: 26px;
      padding: 0 var(--s2);
      font: var(--t-small) var(--sans);
    }
  }
</style>
