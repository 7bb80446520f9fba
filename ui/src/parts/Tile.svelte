<script lang="ts">
  import { TONE_MARKS, type Tone } from '../model/tone';
  import Mark from './Mark.svelte';

  type Props = {
    title: string;
    value: string | number;
    detail?: string | undefined;
    tone?: Tone | undefined;
    href?: string | undefined;
  };
  let { title, value, detail, tone = 'neutral', href }: Props = $props();
</script>

<svelte:element this={href ? 'a' : 'div'} {href} class="tile tone-{tone}">
  <span class="tile-title">
    {title}{#if tone !== 'neutral'}<Mark mark={tone === 'good' ? 'yes' : TONE_MARKS[tone]} />{/if}
  </span>
  <b class={{ long: String(value).length > 14 }}>{value}</b>
  {#if detail}<span class="tile-detail">{detail}</span>{/if}
</svelte:element>

<style>
  .tile {
    display: grid;
    align-content: start;
    gap: 2px;
    min-width: 0;
    padding: 10px var(--s4) var(--s3);
    border: 1px solid var(--line);
    border-top: 3px solid var(--tone);
    border-radius: var(--radius-card);
    background: var(--surface);
    box-shadow: var(--shadow);
    color: var(--ink);
    text-decoration: none;
    overflow-wrap: anywhere;
  }
  .tile.tone-neutral {
    border-top-color: var(--line-strong);
  }
  .tile.tone-good {
    border-top-color: var(--green-fill);
  }
  .tile:is(.tone-bad, .tone-warning) {
    background: var(--tone-soft);
  }
  a.tile:hover {
    box-shadow: 0 0 0 1px var(--accent);
  }
  .tile-title {
    display: flex;
    align-items: center;
    justify-content: space-between;
    font: 600 var(--t-small) var(--sans);
    color: var(--ink-2);
  }
  b {
    font: 600 var(--t-head) var(--sans);
  }
  .long {
    font-size: 1rem;
  }
  .tile-detail {
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
  }
</style>
