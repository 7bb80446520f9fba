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
  <ul class="staying" aria-label="Not to {column.name}">
    {#each stay.slice(0, STAYING_SHOWN) as { resource, why } (resource)}
      <li><b>{resource}</b> {cluster.timed(why.join(' '))}</li>
    {/each}
    {#if stay.length > STAYING_SHOWN}<li>and {stay.length - STAYING_SHOWN} more</li>{/if}
  </ul>
{/if}
{#if fit.length}
  <dl>
    {#if here.length}
      <dt>Here already</dt>
      <dd>{here.length}</dd>
    {/if}
    {#if found.leaves}
      <dt>Otherwise</dt>
      <dd>{found.leaves}</dd>
      <dt>Hold them</dt>
      <dd><Hold /></dd>
    {/if}
    <dt>They go</dt>
    <dd class={[{ red: reached?.isInterrupted }]}>{reached?.text ?? found.error ?? 'is being worked out …'}</dd>
    {#if beside}
      <dt>With them</dt>
      <dd>{others(beside)}</dd>
    {/if}
    {#if column.freeMib !== null}
      <dt>Free then</dt>
      <dd>{freeThen(column.name, column.freeMib, moving.mib(column.name))}</dd>
    {/if}
    {#if outcome && !moving.isBrief}
      <dt>If a host fails</dt>
      <dd class={[{ red: next?.isWorse }]}>{next?.text ?? found.error ?? 'is being worked out …'}</dd>
    {/if}
  </dl>
{/if}
