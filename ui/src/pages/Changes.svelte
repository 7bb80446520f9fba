<script lang="ts">
  import { actions } from '../actions.svelte';
  import { desk } from '../desk.svelte';
  import { DROPPED } from '../model/language';
  import { canUndo } from '../model/run';
  import { words } from '../model/tray';
  import type { Conflict } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';
  import Page from '../parts/Page.svelte';
  import Review from '../parts/Review.svelte';
  import RunOutcome from '../parts/RunOutcome.svelte';
  import State from '../parts/State.svelte';
  import { runs } from '../runs.svelte';

  const { preview } = desk;
  const { proposals } = $derived(desk.draft);
  const run = $derived(runs.get(desk.run));
  const commands = $derived(preview.outcome?.changes.flatMap(({ command }) => command ?? []) ?? []);

  function keepTheirs(conflict: Conflict): void {
    desk.withdraw(...proposals.filter((_, at) => conflict.proposals.includes(at)));
  }

  function onKey({ ctrlKey, key, repeat }: KeyboardEvent): void {
    if (ctrlKey && key === 'Enter' && !repeat && !desk.dialog && !actions.current) void desk.applyBatch();
  }
</script>

<svelte:window onkeydown={onKey} />

<Page title="Batch">
  {#snippet state()}
    {#if proposals.length}<State
        tone="neutral"
        text="{proposals.length} change{proposals.length === 1 ? '' : 's'}, not applied"
      />{/if}
  {/snippet}
  {#if run}
    <Card title={run.title}>
      <div class="stack">
        <RunOutcome {run} />
        <div class="actions">
          <a class="button" href="/">Back to the Overview</a>
          {#if canUndo(run)}
            {const undo = $derived({ title: 'Undo the batch', verb: 'Undo', proposals: run.undo })}
            <button onclick={() => actions.open({ kind: 'proposals', ...undo })}>Undo…</button>
          {/if}
        </div>
      </div>
    </Card>
  {/if}
  {#if proposals.length}
    <div class="cards">
      <Card title="Changes">
        <ul class="changes">
          {#each proposals as proposal, at (proposal)}
            {const isFaulty = $derived(preview.refusal.proposal === at)}
            <li>
              <Mark mark={isFaulty ? 'no' : 'plan'} label={isFaulty ? 'not possible' : 'not applied'} />
              <div class={{ red: isFaulty }}>
                {preview.outcome?.changes[at]?.words ?? words(proposal)}
                {#if proposal.change === 'configure' && isFaulty}
                  <textarea
                    class="code"
                    rows="6"
                    aria-label="The text of this change"
                    spellcheck="false"
                    value={proposal.text}
                    onchange={(event) => desk.exchange(proposal, { ...proposal, text: event.currentTarget.value })}
                  ></textarea>
                  {#if proposal.text.includes(DROPPED)}<p>Type the secret in place of {DROPPED}.</p>{/if}
                {/if}
              </div>
              <button class="quiet" onclick={() => desk.withdraw(proposal)} aria-label="Remove from the batch">
                <Icon name="x" />
              </button>
            </li>
          {/each}
        </ul>
        {#if commands.length}
          <details>
            <summary>Equivalent crm commands</summary>
            <pre class="text">{commands.join('\n')}</pre>
          </details>
        {/if}
      </Card>
      <Card title="Preview">
        <div class="stack"><Review {preview} onkeepmine={(id) => desk.settle(id)} onkeeptheirs={keepTheirs} /></div>
      </Card>
    </div>
    <div class="actions">
      <button class="main" disabled={!preview.isReady} onclick={() => desk.applyBatch()}>
        {preview.isApplying ? 'Sending…' : 'Apply'}
      </button>
      <button onclick={() => desk.withdraw(...proposals)}>Discard all</button>
      <span class="soft">All changes are applied together, or none. Logged as {desk.user}.</span>
    </div>
  {:else if !run}
    <p class="notice">The batch is empty. To apply several changes together, choose "Add to batch" in their dialogs.</p>
  {/if}
</Page>

<style>
  li {
    display: grid;
    grid-template-columns: 14px minmax(0, 1fr) auto;
    align-items: center;
    gap: var(--s2);
    padding: 2px 0;
    border-bottom: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
  li button {
    padding: 0 var(--s2);
  }
  details summary {
    border: 0;
    color: var(--ink-2);
  }
</style>
