<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { letters } from '../keys';
  import { inLine, isAsNamed, isSafe as isSafeOutcome } from '../model/outcome';
  import { moving } from '../moving.svelte';
  import Mark from './Mark.svelte';

  const { proposals } = $derived(desk.draft);
  const count = $derived(proposals.length);
  /** A single change that was previewed and interrupts nothing needs no page of its own. */
  const isSafe = $derived(count === 1 && desk.outcome && isSafeOutcome(desk.outcome));

  function onKey(event: KeyboardEvent): void {
    const isFree = !(event.target as Element).closest('input, textarea, select, dialog, .menu') && !desk.dialog;
    const isPlain = event.key === 'a' && !event.ctrlKey && !event.metaKey && !event.altKey && letters.isOn;
    if (!isSafe || !isFree || !isPlain || moving.name || desk.route.page === 'changes') return;
    event.stopImmediatePropagation();
    void desk.apply();
  }
</script>

<svelte:window onkeydowncapture={onKey} />

{#if desk.route.page === 'board' && desk.route.move}
  <aside class="tray" aria-label="Your changes">
    <Mark mark="plan" /><b>Where shall {moving.name} go?</b>
    <span class="what">
      <span class="wide"><kbd>←</kbd> <kbd>→</kbd> choose, <kbd>Enter</kbd> takes it.</span> Nothing moves before you apply
      it.
    </span>
    <a class="button" href={moving.back}>Leave {moving.names.length > 1 ? 'them' : 'it'} there <kbd>Esc</kbd></a>
  </aside>
{:else if desk.applied}
  <aside class="tray done" aria-label="Your changes">
    <Mark mark="yes" /><b>Applied</b>
    <span class={['what', { red: desk.applied.left }]}>
      {desk.applied.left ?? desk.applied.words}
    </span>
    {#if desk.applied.undo.length}
      {const { undo } = $derived(desk.applied)}
      <button onclick={() => desk.propose(...undo)}>Undo…</button>
    {/if}
    <button class="quiet" onclick={() => (desk.applied = null)}>Close</button>
  </aside>
{:else if count}
  <aside class="tray" aria-label="Your changes">
    <Mark mark="plan" /><b>{count === 1 ? 'One change' : `${count} changes`}, not applied yet</b>
    <span role="status" class={['what', { red: desk.obstacle }]}>
      {desk.obstacle ?? (desk.outcome ? inLine(desk.outcome) : '')}
    </span>
    <button class="quiet" onclick={() => desk.withdraw(...proposals)}>Discard</button>
    {#if isSafe}
      <a class="button" href="/changes">Look</a>
      <button class="main" disabled={desk.isApplying || cluster.isCutOff} onclick={() => desk.apply()}>
        Apply <kbd>A</kbd>
      </button>
    {:else}
      {#if count === 1 && proposals[0] && desk.outcome && isAsNamed(desk.outcome, proposals[0])}
        <button disabled={desk.isApplying || cluster.isCutOff} onclick={() => desk.apply()}>
          {desk.outcome.changes[0]?.words} now
        </button>
      {/if}
      <a class="button main" href="/changes">Look and apply <kbd>A</kbd></a>
    {/if}
  </aside>
{/if}
