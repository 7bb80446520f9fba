<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { isOpen, stepTone, type Run } from '../model/run';
  import { taskMessage, taskStatus } from '../model/task';
  import { TONE_MARKS } from '../model/tone';
  import { tasks } from '../tasks.svelte';
  import Coded from './Coded.svelte';
  import Mark from './Mark.svelte';
  import Problem from './Problem.svelte';
  import State from './State.svelte';
  import TaskButtons from './TaskButtons.svelte';
  import TaskProgress from './TaskProgress.svelte';

  /** The progress and the outcome of an action. */
  let { run }: { run: Run } = $props();
  const own = $derived(run.tasks.flatMap((id) => tasks.get(id) ?? []));
  const waitsFor = $derived(cluster.view?.about.waiting_for);
</script>

<div class="run" data-ended={run.state !== 'running'}>
  <p role="status">
    <State {...taskStatus(run)} />
    {#if run.state === 'running'}<span class="soft">Continues if you leave this view.</span>
    {:else if run.state === 'succeeded' && !run.message && !run.tasks.length && !run.steps.length}
      <span class="soft">{run.version ? 'The change is saved.' : ''}</span>
    {/if}
  </p>
  {#if run.message}<p><Coded text={run.message} /></p>{/if}
  {#if run.error}<Problem error={run.error} />{/if}
  {#each own as task (task.id)}
    {#if task.state === 'failed'}<Problem error={taskMessage(task) || task.title} />
    {:else if !task.is_ended}<div class="open-task"><TaskProgress {task} /><TaskButtons {task} /></div>
    {:else if task.message && (task.state !== 'succeeded' || !run.steps.length)}<p>
        <Coded text={taskMessage(task)} />
      </p>{/if}
  {/each}
  {#if run.steps.length}
    <ul>
      {#each run.steps as step, at (at)}
        <li>
          <Mark
            mark={step.isDone ? 'yes' : TONE_MARKS[stepTone(run, step)]}
            label={step.isDone ? 'done' : 'not done'}
          />
          <b>{step.subject}</b>
          <Coded text={cluster.timed(step.text)} />
        </li>
      {/each}
    </ul>
  {/if}
  {#if isOpen(run) && waitsFor && !own.length}<p class="small">Waiting for <Coded text={waitsFor} /></p>{/if}
</div>

<style>
  .run {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s3);
    overflow-wrap: anywhere;
  }
  .open-task {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: var(--s3);
  }
  li {
    padding: 3px 0;
  }
  b,
  .soft {
    margin-left: var(--s1);
  }
</style>
