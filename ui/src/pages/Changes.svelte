<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { names } from '../model/format';
  import { DROPPED, HIDDEN, withoutSecrets } from '../model/language';
  import { interrupted as found, summary } from '../model/outcome';
  import { words } from '../model/tray';
  import type { NextFailure, Proposal } from '../model/types';
  import Consequences from '../parts/Consequences.svelte';
  import Difference from '../parts/Difference.svelte';
  import Dispute from '../parts/Dispute.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';

  const { proposals, since } = $derived(desk.draft);
  const { outcome } = $derived(desk);
  let stops = $state('');
  let force = $state(false);
  let next = $state<NextFailure | null>(null);

  const interrupted = $derived(outcome ? found(outcome) : []);

  /** Identifies the outcome, so that it is requested once, however often the view changes. */
  const seen = $derived(outcome?.seen);
  $effect(() => {
    next = null;
    stops = '';
    force = false;
    if (!seen) return;
    let isCurrent = true;
    api
      .nextFailure(untrack(() => desk.draft))
      .then((found) => isCurrent && (next = found))
      .catch(() => undefined);
    return () => (isCurrent = false);
  });

  const head = $derived.by(() => {
    if (desk.applied) return 'Applied';
    if (desk.conflicts.length) return 'Not applied: the same thing was changed meanwhile';
    if (proposals.length === 0) return 'There are no changes';
    return `${proposals.length === 1 ? 'One change' : `${proposals.length} changes`}, not applied yet`;
  });
  const sum = $derived.by(() => {
    if (desk.applied) return desk.applied.left ?? desk.applied.words;
    if (desk.conflicts.length) return 'Choose one of the two, then apply again.';
    if (proposals.length === 0) return 'Move a machine, or use the menu of a row.';
    if (desk.obstacle) return desk.obstacle;
    if (!outcome) return 'What comes of it is being worked out …';
    return summary(outcome);
  });
  const needsNumber = $derived((outcome?.stopped ?? 0) > 1);
  const isReady = $derived(
    !!outcome &&
      (!desk.obstacle || desk.canRetry) &&
      !desk.isApplying &&
      (force || outcome.errors.length === 0) &&
      (!needsNumber || Number(stops) === outcome.stopped),
  );

  const statementsOf = (one?: Proposal) =>
    one?.change === 'configure' ? `\n${withoutSecrets(one.text, HIDDEN).trim().replace(/\n+/g, '\n')}` : '';

  function onKey(event: KeyboardEvent): void {
    if (event.ctrlKey && event.key === 'Enter' && isReady && !desk.dialog)
      void desk.apply(Number(stops) || undefined, force);
  }
</script>

<svelte:window onkeydown={onKey} />

<div class="answer-head">
  <h1>{head}</h1>
  <p class={[{ red: desk.obstacle || outcome?.interrupts }]}>{sum}</p>
</div>

{#each desk.conflicts as conflict (conflict.id)}
  <Dispute {conflict} />
{/each}

{#if proposals.length}
  <div class="split even">
    <section>
      <div class="head">
        <h2>What you change</h2>
        <span>made on {since ?? 'the configuration of now'}</span>
      </div>
      <ul class="rows changes">
        {#each proposals as proposal, at (proposal)}
          <li>
            <Mark
              mark={desk.faulty === at ? 'no' : 'plan'}
              label={desk.faulty === at ? 'cannot be made' : 'not applied'}
            />
            <div class={[{ red: desk.faulty === at }]}>
              {outcome?.changes[at]?.words ?? words(proposal)}
              {#if proposal.change === 'undo'}
                <details>
                  <summary>The change that is taken back</summary><Difference version={proposal.version} />
                </details>
              {/if}
              {#if proposal.change === 'configure' && desk.faulty === at}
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
            <button class="quiet" onclick={() => desk.withdraw(proposal)} aria-label="Take this change out">
              <Icon name="x" />
            </button>
          </li>
        {/each}
      </ul>
      {#if outcome && proposals.some(({ change }) => change !== 'undo')}
        <details open={proposals.some((one) => one.change === 'configure' && one.text)}>
          <summary>The same in the shell</summary>
          <pre class="text">{outcome.changes
              .map((one, at) => one.command ?? `# ${one.words}${statementsOf(proposals[at])}`)
              .join('\n')}</pre>
        </details>
      {/if}
    </section>
    <section>
      <div class="head">
        <h2>What comes of it</h2>
        <span>planned on a copy</span>
      </div>
      <Consequences {outcome} {next} />
    </section>
  </div>
  {#if outcome?.errors.length}
    <label class="tick"><input type="checkbox" bind:checked={force} /> Apply it despite the errors</label>
  {/if}
  {#if needsNumber}
    <label class="typed">
      This interrupts {names(interrupted, 20)}: {outcome?.stopped} in all, counting each instance. Type that number.
      <input bind:value={stops} inputmode="numeric" autocomplete="off" />
    </label>
  {/if}
  <div class="buttons">
    <button class="main" disabled={!isReady} onclick={() => desk.apply(Number(stops) || undefined, force)}>
      {desk.isApplying ? 'Being applied …' : 'Apply'} <kbd>Ctrl Enter</kbd>
    </button>
    <button onclick={() => desk.withdraw(...proposals)}>Discard all</button>
    <span class="soft">All or none. Recorded as made by {desk.user} on {cluster.view?.about.host}.</span>
  </div>
{:else if desk.applied}
  {const { undo } = $derived(desk.applied)}
  <div class="buttons">
    {#if undo.length}<button onclick={() => desk.propose(...undo)}>Undo…</button>{/if}
    <span class="soft">
      {undo.length ? 'Undo puts the opposite here, with its own outcome.' : ''} <a href="/">To the board</a>
    </span>
  </div>
{/if}
