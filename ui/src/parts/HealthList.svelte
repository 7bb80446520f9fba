<script lang="ts">
  import type { HealthLine } from '../model/host';
  import { TONE_MARKS, type Tone } from '../model/tone';
  import Mark from './Mark.svelte';

  let { lines }: { lines: readonly HealthLine[] } = $props();
  const WORDS: Record<Tone, string> = {
    good: 'OK',
    warning: 'Warning',
    bad: 'Error',
    busy: 'In progress',
    neutral: 'Note',
  };
</script>

<ul class="health">
  {#each lines as { tone, name, text }, at (at)}
    <li>
      <Mark mark={tone === 'good' ? 'yes' : TONE_MARKS[tone]} label={WORDS[tone]} />
      <b>{name}</b>
      <span class={{ red: tone === 'bad', amber: tone === 'warning' }}>{text}</span>
    </li>
  {/each}
</ul>

<style>
  ul {
    display: grid;
    grid-template-columns: 14px fit-content(38%) minmax(0, 1fr);
    column-gap: var(--s3);
  }
  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    padding: 6px 0;
    overflow-wrap: anywhere;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
  li :global(.mark) {
    margin-top: 3px;
  }
  span:not(.red, .amber) {
    color: var(--ink-2);
  }
</style>
