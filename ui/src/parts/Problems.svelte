<script lang="ts">
  import { incidents } from '../api/incident';
  import { followed } from '../followed.svelte';
  import { counts, isHostFailure, problemsAbout } from '../model/problems';
  import type { Problem, View } from '../model/types';
  import Card from './Card.svelte';
  import Mark from './Mark.svelte';
  import ProblemRow from './ProblemRow.svelte';

  /**
   * The cluster's problems, or with `about` those of a host or VM, if it has any.
   * `isFrozen` keeps the rows as they are, so that nothing moves during a drag.
   * `isAtRisk`: the forecast says that a VM might not restart after a host failure.
   */
  type Props = { view: View; about?: string; isFrozen?: boolean; isAtRisk?: boolean };
  let { view, about, isFrozen = false, isAtRisk = false }: Props = $props();
  const SHOWN = 5;
  let last: Problem[] = [];
  const all = $derived(isFrozen ? last : (last = problemsAbout(view, about)));
  // Work in progress is in the task drawer, and would make the page jump with each start.
  const open = $derived(all.filter(counts));
  const acknowledged = $derived(all.filter((problem) => problem.acknowledged));
  const main = $derived(open.find((problem) => problem.urgency === 'human'));
  const tone = $derived(
    open.some(({ condition }) => condition === 'wrong') ? 'bad' : open.length ? 'warning' : 'neutral',
  );
  const history = followed(
    () => view,
    () => (all.some(isHostFailure) ? {} : null),
    incidents,
  );
  let showsAll = $state(false);
  let showsAcknowledged = $state(false);
  const shown = $derived([...(showsAll ? open : open.slice(0, SHOWN)), ...(showsAcknowledged ? acknowledged : [])]);
</script>

{#snippet toggles()}
  {#if open.length > SHOWN}
    <button class="quiet" onclick={() => (showsAll = !showsAll)}>
      {showsAll ? 'Show fewer' : `Show all ${open.length}`}
    </button>
  {/if}
  {#if acknowledged.length}
    <button class="quiet" aria-expanded={showsAcknowledged} onclick={() => (showsAcknowledged = !showsAcknowledged)}>
      {showsAcknowledged ? 'Hide' : 'Show'}
      {acknowledged.length} acknowledged
    </button>
  {/if}
{/snippet}

{#if shown.length}
  <div id="problems">
    <Card title="Problems" {tone} actions={toggles}>
      <ul class="problems">
        {#each shown as problem, at (shown.findIndex(({ key }) => key === problem.key) === at ? problem.key : at)}
          <ProblemRow {view} {problem} incidents={history.value ?? []} isMain={problem === main} />
        {/each}
      </ul>
    </Card>
  </div>
{:else if !about}
  <section id="problems" class="calm" aria-label="Problems">
    <Mark mark={isAtRisk ? 'look' : 'yes'} />
    <p>
      {#if isAtRisk}Protection is at risk. See <a href="/checks">Checks</a>.{:else}No problems{/if}
    </p>
    {@render toggles()}
  </section>
{/if}

<style>
  .calm {
    display: flex;
    align-items: center;
    gap: var(--s2);
    min-height: calc(var(--control) + 6px);
    margin: 0;
    padding: 2px var(--s2) 2px var(--s4);
    border: 1px solid var(--line);
    border-radius: var(--radius-card);
    background: var(--surface);
  }
  .calm p {
    flex: 1;
    font-weight: 600;
  }
</style>
