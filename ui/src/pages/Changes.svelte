<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { names } from '../model/format';
  import type { Mark as Kind } from '../model/marks';
  import { interrupted as found, place, subjects, summary } from '../model/outcome';
  import { words } from '../model/tray';
  import type { Line, NextFailure } from '../model/types';
  import { doubtOf, nextFailure } from '../model/verdict';
  import Dispute from '../parts/Dispute.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';

  const { proposals, since } = $derived(desk.draft);
  const { outcome } = $derived(desk);
  let stops = $state('');
  let next = $state<NextFailure | null>(null);

  const interrupted = $derived(outcome ? found(outcome) : []);

  /** Names the outcome: it is asked about once, however often the picture changes. */
  const seen = $derived(outcome?.seen);
  $effect(() => {
    next = null;
    stops = '';
    if (!seen) return;
    let isCurrent = true;
    api
      .nextFailure(untrack(() => desk.draft))
      .then((found) => isCurrent && (next = found))
      .catch(() => undefined);
    return () => (isCurrent = false);
  });

  /** Always in this order; "nothing" is said for what one fears. */
  const KINDS: readonly [Line['kind'], string, Kind][] = [
    ['fenced', 'Is fenced', 'bad'],
    ['nowhere', 'Would not run', 'bad'],
    ['stays', 'Cannot leave', 'bad'],
    ['stops', 'Stops', 'off'],
    ['restarts', 'Restarts', 'look'],
    ['moves-live', 'Moves live', 'work'],
    ['starts', 'Starts', 'run'],
    ['changes', 'Changes', 'work'],
    ['left-alone', 'Is left alone', 'look'],
    ['unprotected', 'Protection', 'look'],
    ['warning', 'Warning', 'look'],
  ];
  const ALWAYS: readonly Line['kind'][] = ['fenced', 'stops'];

  const head = $derived.by(() => {
    if (desk.applied) return 'Applied';
    if (desk.conflicts.length) return 'Not applied: somebody else changed the same thing';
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
  const risk = $derived(
    next && outcome && nextFailure(next, doubtOf(cluster.view, outcome.lines), subjects(outcome, 'stops', 'nowhere')),
  );
  const needsNumber = $derived((outcome?.stopped ?? 0) > 1);
  const isReady = $derived(
    !!outcome &&
      (!desk.obstacle || desk.canRetry) &&
      !desk.isApplying &&
      (!needsNumber || Number(stops) === outcome.stopped),
  );

  function onKey(event: KeyboardEvent): void {
    if (event.ctrlKey && event.key === 'Enter' && isReady && !desk.dialog) void desk.apply(Number(stops) || undefined);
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
            <div class={[{ red: desk.faulty === at }]}>{outcome?.changes[at]?.words ?? words(proposal)}</div>
            <button class="quiet" onclick={() => desk.withdraw(proposal)} aria-label="Take this change out">
              <Icon name="x" />
            </button>
          </li>
        {/each}
      </ul>
      {#if outcome?.changes.some((one) => one.command)}
        <details>
          <summary>The same in the shell</summary>
          <pre class="text">{outcome.changes.map((one) => one.command ?? `# ${one.words}`).join('\n')}</pre>
        </details>
      {/if}
    </section>
    <section>
      <div class="head">
        <h2>What comes of it</h2>
        <span>planned on a copy</span>
      </div>
      <ul class="rows outcome" aria-live="polite">
        {#if outcome}
          {#each KINDS as [kind, word, mark] (kind)}
            {const lines = $derived(outcome.lines.filter((line) => line.kind === kind))}
            {#each lines as line, at (at)}
              <li>
                <Mark {mark} /><span>{word}</span>
                <div><b>{line.subject}</b> {place(line)}</div>
              </li>
            {:else}
              {#if ALWAYS.includes(kind)}<li class="soft">
                  <Mark mark="off" /><span>{word}</span>
                  <div>nothing</div>
                </li>{/if}
            {/each}
          {/each}
          <li>
            <Mark mark={risk?.isWorse ? 'look' : 'run'} /><span> If a host fails </span>
            <div>{risk?.text ?? 'is being worked out …'}</div>
          </li>
        {/if}
      </ul>
    </section>
  </div>
  {#if needsNumber}
    <label class="typed">
      This interrupts {names(interrupted, 20)}: {outcome?.stopped} in all, counting each instance. Type that number.
      <input bind:value={stops} inputmode="numeric" autocomplete="off" />
    </label>
  {/if}
  <div class="buttons">
    <button class="main" disabled={!isReady} onclick={() => desk.apply(Number(stops) || undefined)}>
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
