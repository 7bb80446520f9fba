<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Column } from '../model/board';
  import { answerTogether, freeThen, others, way } from '../model/verdict';
  import { moving, type Answer } from '../moving.svelte';
  import Hold from './Hold.svelte';
  import Mark from './Mark.svelte';

  /** Shows which of several VMs fit on a host together. */
  let {
    column,
    found,
    shared,
    next,
  }: {
    column: Column;
    found: Answer;
    shared: NonNullable<Answer['shared']>;
    next: { text: string; isWorse: boolean } | null;
  } = $props();
  const STAYING_SHOWN = 4;
  const { fit, stay, here, outcome } = $derived(shared);
  const mark = $derived(fit.length ? 'yes' : stay.length ? 'no' : 'run');
  const reached = $derived(outcome && way(outcome.lines, fit));
  const beside = $derived(outcome?.lines.filter(({ kind, subject }) => kind !== 'warning' && !fit.includes(subject)));
</script>

<p class="answer"><Mark {mark} /><b>{answerTogether(shared, !!found.leaves)}</b></p>
{#if stay.length}
  <ul class="staying" aria-label="VMs that cannot migrate to {column.name}">
    {#each stay.slice(0, STAYING_SHOWN) as { resource, why } (resource)}
      <li><b>{resource}</b> {cluster.timed(why.join(' '))}</li>
    {/each}
    {#if stay.length > STAYING_SHOWN}<li>and {stay.length - STAYING_SHOWN} more</li>{/if}
  </ul>
{/if}
{#if fit.length}
  <dl>
    {#if here.length}
      <dt>Already here</dt>
      <dd>{here.length}</dd>
    {/if}
    {#if found.leaves}
      <dt>Without a rule</dt>
      <dd>{found.leaves}</dd>
      <dt>Pin them</dt>
      <dd><Hold /></dd>
    {/if}
    <dt>Method</dt>
    <dd class={[{ red: reached?.isInterrupted }]}>{reached?.text ?? found.error ?? 'Calculating…'}</dd>
    {#if beside}
      <dt>Also moves</dt>
      <dd>{others(beside)}</dd>
    {/if}
    {#if column.freeMib !== null}
      <dt>Free memory afterwards</dt>
      <dd>{freeThen(column.name, column.freeMib, moving.mib(column.name))}</dd>
    {/if}
    {#if outcome && !moving.isBrief}
      <dt>If a host fails</dt>
      <dd class={[{ red: next?.isWorse }]}>{next?.text ?? found.error ?? 'Calculating…'}</dd>
    {/if}
  </dl>
{/if}
