<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { actions } from '../actions.svelte';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { request } from '../http';
  import { formOf, type Action } from '../model/action';
  import { canUndo, type Run } from '../model/run';
  import type { Proposal, Schemas, View } from '../model/types';
  import { situation } from '../model/view';
  import { Preview } from '../preview.svelte';
  import { runs } from '../runs.svelte';
  import Coded from './Coded.svelte';
  import HostChoice from './HostChoice.svelte';
  import Modal from './Modal.svelte';
  import Problem from './Problem.svelte';
  import Review from './Review.svelte';
  import RunOutcome from './RunOutcome.svelte';
  import Waiting from './Waiting.svelte';

  /** Shows the preview of an action, runs it, and follows it to its outcome. It is created for one action. */
  let { action: given, view }: { action: Action; view: View } = $props();
  const action = untrack(() => given);
  const form = formOf(action);
  const custom = action.kind === 'custom' ? action : null;
  const givenSince = action.kind === 'proposals' && action.since;
  let since = givenSince || untrack(() => view.about.version);
  /** The view can lag behind the list that offered the action. So only a change after the first preview is a conflict. */
  let isSinceFixed = !!givenSince;
  const hasProposals = action.kind === 'migrate' || form.proposals.length > 0;

  let proposals = $state.raw<Proposal[]>(form.proposals);
  let settled = $state.raw<string[]>([]);
  let typed = $state('');
  let error = $state('');
  let isSending = $state(false);
  let runId = $state<number | null>(null);
  let closeButton = $state<HTMLButtonElement>();

  const preview = new Preview(
    () => ({ proposals, since, settled }),
    () => desk.leave(),
  );
  const sentences = asked(
    () => (custom ? true : null),
    async () => (await custom?.preview()) ?? [],
  );
  const run = $derived(runs.get(runId));
  const title = $derived(
    action.kind === 'migrate' && proposals[0] && 'host' in proposals[0]
      ? `${form.title} to ${proposals[0].host}`
      : form.title,
  );
  const isReady = $derived(
    !isSending &&
      runId === null &&
      !cluster.isCutOff &&
      (!hasProposals || preview.isReady) &&
      (!custom || (!!sentences.value && typed === (custom.typed ?? ''))),
  );

  $effect(() => {
    void [proposals, settled];
    untrack(() => preview.reset());
  });
  const basis = $derived(hasProposals && runId === null && !isSending ? situation(view) : '');
  let previewed: unknown[] = [];
  $effect(() => {
    const now = [basis, proposals, settled];
    if (!basis || now.every((part, at) => part === previewed[at])) return;
    previewed = now;
    untrack(() => {
      if (!isSinceFixed) since = view.about.version;
      void preview.refresh();
    });
  });
  $effect(() => {
    if (preview.outcome) isSinceFixed = true;
  });
  const RETRY_MS = 5000;
  $effect(() => {
    if (!basis || !preview.hasFailed || preview.outcome || preview.conflicts.length > 0) return;
    // Each failure replaces the refusal, so the next attempt follows the end of this one.
    void preview.refusal;
    const timer = setTimeout(() => void preview.refresh(), RETRY_MS);
    return () => clearTimeout(timer);
  });

  async function send(): Promise<Partial<Run> | null> {
    if (custom) {
      const { task, tasks = [], message } = await custom.run();
      return { tasks: task ? [task] : tasks, message: message ?? null };
    }
    if (action.kind !== 'power' || !form.power) return preview.apply();
    const path = `/api/v2/vms/${encodeURIComponent(action.vm)}/power`;
    const { task } = await request<Schemas['ChangeResult']>('POST', path, { action: form.power });
    return { tasks: task ? [task.id] : [] };
  }

  async function confirm(): Promise<void> {
    if (!isReady) return;
    [isSending, error] = [true, ''];
    try {
      const name = title;
      const accepted = await send();
      if (!accepted) return;
      runId = runs.begin(name, accepted);
      action.onaccepted?.();
      await tick();
      closeButton?.focus();
    } catch (failed) {
      error = messageOf(failed);
    } finally {
      isSending = false;
    }
  }

  /** Only the first preview can match the user's confirmation. Any later one needs the button. */
  let confirmed = action.kind === 'proposals' ? action.confirmed : undefined;
  $effect(() => {
    if (!confirmed || !(preview.outcome ?? preview.obstacle)) return;
    const isSame = preview.outcome?.seen === confirmed;
    confirmed = undefined;
    if (isSame) untrack(() => void confirm());
  });

  /** A held key would confirm a preview as soon as it appears. A dangerous action needs its button. */
  function onKey({ ctrlKey, key, repeat }: KeyboardEvent): void {
    if (ctrlKey && key === 'Enter' && !repeat && !form.isDangerous) void confirm();
  }

  function addToBatch(): void {
    desk.proposeSince(since, ...proposals);
    actions.close();
    action.onaccepted?.();
  }
</script>

<svelte:window onkeydown={onKey} />

<Modal label={title} class="action" onclose={() => actions.close()}>
  <h2>{title}</h2>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <div class="dialog-body" tabindex="0" role="group" aria-label={run ? 'Outcome' : 'Preview'}>
    {#if run}
      <RunOutcome {run} />
    {:else}
      {#each form.notes as note, at (at)}<p class={{ 'notice tone-bad': form.isDangerous }}>{note}</p>{/each}
      {#if action.kind === 'migrate'}
        <HostChoice {view} {action} {preview} onchoose={(chosen) => (proposals = chosen)} />
      {/if}
      {#if proposals.length}
        <Review {preview} onkeepmine={(id) => (settled = [...settled, id])} onkeeptheirs={() => actions.close()} />
      {/if}
      {#if custom}
        <Waiting on={sentences} what="the preview" />
        {#each sentences.value ?? [] as sentence, at (at)}<p><Coded text={cluster.timed(sentence)} /></p>{/each}
        {#if custom.typed && sentences.value}
          <label class="confirmation">
            Type {custom.typed} to confirm
            <input bind:value={typed} autocomplete="off" autocapitalize="none" spellcheck="false" />
          </label>
        {/if}
      {/if}
      {#if error}<Problem {error} />{/if}
    {/if}
  </div>
  <div class="dialog-buttons">
    {#if run}
      {#if canUndo(run)}
        {const undo = $derived({ title: `Undo "${run.title}"`, verb: 'Undo', proposals: run.undo })}
        <button onclick={() => actions.open({ kind: 'proposals', ...undo })}>Undo…</button>
      {/if}
      <button class="main" bind:this={closeButton} onclick={() => actions.close()}>Close</button>
    {:else}
      <button onclick={() => actions.close()}>{isSending ? 'Close' : 'Cancel'}</button>
      {#if hasProposals && !form.power}
        <button disabled={isSending || !preview.outcome} onclick={addToBatch}>Add to batch</button>
      {/if}
      <button class={form.isDangerous ? 'destructive' : 'main'} disabled={!isReady} onclick={confirm}>
        {isSending ? 'Sending…' : form.verb}
      </button>
    {/if}
  </div>
</Modal>
