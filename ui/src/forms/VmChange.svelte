<script lang="ts">
  import type { Snippet } from 'svelte';

  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { Job } from '../job.svelte';
  import { taskIdOf, taskStatus } from '../model/task';
  import type { Fix, Schemas, VmRequest } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Consequences from '../parts/Consequences.svelte';
  import Loading from '../parts/Loading.svelte';
  import Problem from '../parts/Problem.svelte';
  import State from '../parts/State.svelte';
  import TaskButtons from '../parts/TaskButtons.svelte';
  import TaskProgress from '../parts/TaskProgress.svelte';
  import { tasks } from '../tasks.svelte';
  import { successors } from '../vm/successors';

  /** The preview of a change to VMs, its button, and the progress and result of its task. */
  type Props = {
    /** `null` while the form is incomplete. `idle` is shown then. */
    request: VmRequest | null;
    idle: string;
    verb: string;
    /** The page that follows a success. */
    next?: string;
    /** Closes a form within a page. It follows a success in place of `next`, and has a button before that. */
    close?: () => void;
    done?: () => void;
    isRunning?: boolean;
    /** More of the preview, after its steps. */
    details?: Snippet<[Schemas['GuestPreview']]>;
  };
  let { request, verb, next = '/', close, idle, done, details, isRunning = $bindable(false) }: Props = $props();
  let restrict = $state(false);
  let typed = $state('');
  let round = $state(0);
  /** How to log in to a new VM, or to install its system. */
  let nextSteps = $state.raw<string[]>([]);
  const job = new Job();
  const task = $derived(job.now ? tasks.get(taskIdOf(job.now)) : undefined);
  /** While the change runs, the hosts would answer that the VM exists already. */
  const found = asked(
    () => (request && !job.isBusy ? { wish: request, restrict, round } : null),
    api.considerGuest,
    500,
  );
  const remedy = $derived(found.refusal?.form?.remedy as Fix | undefined);
  const toDelete = $derived.by(() => {
    if (request?.change === 'restore') return request.restore.in_place ? request.restore.vm : '';
    return request?.change === 'delete' || (request?.change === 'remove-drive' && request.deletes) ? request.vm : '';
  });
  const isReady = $derived(
    !!found.value?.steps.length && !found.isWaiting && !job.isBusy && typed === (toDelete || typed),
  );

  /** The VM's page, which Continue opens, has the explanation. */
  const withoutCommand = (text: string) => text.replace(/ ?See `hafen explain [^`]*`/, '');

  async function apply(): Promise<void> {
    if (!request || !found.value) return;
    const change = request;
    const body = { wish: change, restrict, seen: found.value.seen, typed };
    if (request.change === 'delete' || request.change === 'rename') successors.set(request.vm, next);
    await job.begin(async () => {
      const begun = await api.applyGuest(body);
      // An imported VM only needs a start, which its page offers.
      nextSteps = change.change === 'import-foreign' ? [] : (begun.next_steps ?? []);
      return begun;
    });
    if (job.error && (change.change === 'delete' || change.change === 'rename')) successors.delete(change.vm);
    round += 1;
  }

  $effect(() => {
    isRunning = job.isBusy;
    return () => (isRunning = false);
  });
  $effect(() => {
    if (!job.now?.succeeded) return;
    done?.();
    if (job.now.notes.length + nextSteps.length > 0) return;
    if (close) close();
    else desk.go(next);
  });
</script>

<div class="vm-change">
  <Card title={job.isBusy ? 'Progress' : 'Preview'}>
    <div class="body">
      {#if job.now && task}
        <div class="actions"><State {...taskStatus(task)} /><b>{task.title}</b></div>
        {#if !task.is_ended}<TaskProgress {task} /><TaskButtons {task} />{/if}
      {:else if job.isBusy && !job.now?.succeeded}<Loading text="Running…" />{/if}
      {#each [job.error, ...(job.now?.notes ?? [])].filter(Boolean) as error, at (at)}<Problem
          error={withoutCommand(error)}
        />{/each}
      {#if job.now?.succeeded}
        {#each nextSteps as step, at (at)}<p><Coded text={step} /></p>{/each}
      {:else if job.isBusy}<p class="soft">The task continues if you leave this page.</p>
      {:else if !request}<p class="soft">{idle}</p>
      {:else if found.isWaiting}<Loading text="Checking on the hosts…" />
      {:else if found.error}<Problem error={cluster.sentence(found.error)} retry={found.retry} />{/if}
      {#if found.value}
        <div class="steps">
          {#each found.value.steps as step, at (at)}<p><Coded text={step} /></p>{:else}<p>Nothing to change.</p>{/each}
          {#each found.value.refused_in_form as why, at (at)}<p class="red">Left out: <Coded text={why} /></p>{/each}
        </div>
        {@render details?.(found.value)}
        {#if found.value.outcome}
          <Consequences outcome={found.value.outcome} next={found.value.next_failure ?? undefined} />
        {/if}
      {/if}
      {#if restrict || found.value?.offers_restrict || remedy?.do === 'restrict'}
        <label class="tick">
          <input type="checkbox" bind:checked={restrict} /> Keep the VM off the hosts that lack something
        </label>
      {/if}
      {#if toDelete && !job.isBusy}
        <label>Type {toDelete} to confirm<input bind:value={typed} autocomplete="off" autocapitalize="none" /></label>
      {/if}
      <div class="actions">
        {#if job.now?.succeeded}
          {#if !close}<a class="button main" href={next}>Continue</a>{/if}
        {:else}
          <button class={toDelete ? 'destructive' : 'main'} disabled={!isReady || cluster.isCutOff} onclick={apply}>
            {verb}
          </button>
        {/if}
        {#if close}<button onclick={close}>{job.isBusy ? 'Close' : 'Cancel'}</button>{/if}
        {#if task}<button onclick={() => tasks.show(task.id)}>Details</button>{/if}
      </div>
    </div>
  </Card>
</div>

<style>
  .vm-change {
    position: sticky;
    top: calc(var(--top) + var(--s3));
    align-self: start;
    min-width: 0;
  }
  .body,
  .steps,
  label:not(.tick) {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s1);
    overflow-wrap: anywhere;
  }
  .body {
    gap: var(--s3);
  }
  .tick {
    margin: 0;
  }
</style>
