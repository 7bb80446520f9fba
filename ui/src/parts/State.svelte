<script lang="ts">
  import { TONE_MARKS, type Tone } from '../model/tone';
  import Mark from './Mark.svelte';

  /** A state as a coloured badge with a shape and a word. */
  let { tone, text }: { tone: Tone; text: string } = $props();
</script>

<span class="state tone-{tone}"><Mark mark={TONE_MARKS[tone]} />{text}</span>

<style>
  .state {
    display: inline-flex;
    align-items: center;
    gap: 5px;
    max-width: 100%;
    padding: 2px 9px 2px 6px;
    border-radius: 11px;
    background: var(--tone-soft);
    color: var(--tone);
    font: 600 var(--t-small) var(--sans);
    vertical-align: middle;
  }
</style>
