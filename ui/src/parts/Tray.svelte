<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { outcomeTone, subjects, summary } from '../model/outcome';
  import { words } from '../model/tray';
  import { nextFailure } from '../model/verdict';
  import { moving } from '../moving.svelte';
  import Mark from './Mark.svelte';

  /** The bar of the batch. It has no button to apply it, so that the whole preview is seen first. */
  const { proposals } = $derived(desk.draft);
  const { outcome, next, obstacle } = $derived(desk.preview);
  const risk = $derived(outcome && next ? nextFailure(next, '', subjects(outcome, 'stops', 'nowhere')) : null);
  const tone = $derived(obstacle ? 'bad' : outcome ? outcomeTone(outcome, risk?.isWorse) : 'neutral');
  const changes = $derived((outcome?.changes.map((one) => one.words) ?? proposals.map(words)).join(' · '));
</script>

{#if desk.route.page === 'board' && desk.route.move}
  <aside class="tray" aria-label="Migration">
    <Mark mark="plan" /><b>Choose a host for {moving.name}</b>
    <span class="what">
      Nothing moves before you confirm. <span class="wide"><kbd>←</kbd> <kbd>→</kbd> <kbd>Enter</kbd></span>
    </span>
    <a class="button" href={moving.back}>Cancel <kbd aria-hidden="true">Esc</kbd></a>
  </aside>
{:else if proposals.length}
  <aside class="tray" aria-label="Batch" inert={cluster.isCutOff}>
    <Mark mark="plan" /><b>{proposals.length} change{proposals.length === 1 ? '' : 's'} in the batch</b>
    <span class="what" role="status">
      <span class="effect tone-{tone}">
        {obstacle ?? (outcome ? summary(outcome) : 'Calculating…')}
        {risk?.isWorse ? risk.text : ''}
      </span>
      {changes}
    </span>
    <button class="quiet" onclick={() => desk.withdraw(...proposals)}>Discard</button>
    <a class="button main" href="/changes">Review</a>
  </aside>
{/if}

<style>
  .tray {
    position: sticky;
    bottom: var(--foot);
    z-index: 5;
    display: flex;
    align-items: center;
    gap: var(--s2);
    min-height: 49px;
    padding: var(--s2) var(--s4);
    border-top: 2px solid var(--plan);
    background: var(--plan-soft);
  }
  .what {
    flex: 1;
    min-width: 0;
    margin-left: var(--s2);
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .effect {
    margin-right: var(--s2);
    color: var(--tone);
    font-weight: 600;
  }
  @media (min-width: 1101px) {
    .tray {
      margin-left: var(--tree);
    }
  }
  @media (max-width: 700px) {
    .tray {
      display: grid;
      grid-template-columns: 14px minmax(0, 1fr) auto;
      gap: 0 var(--s2);
    }
    .what {
      grid-area: 2 / 2;
      max-height: 3lh;
      margin: 0;
      white-space: normal;
    }
    .quiet {
      display: none;
    }
    .button {
      grid-area: 1 / 3 / 3;
    }
  }
</style>
