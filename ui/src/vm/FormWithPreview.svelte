<script lang="ts">
  import type { Snippet } from 'svelte';

  let { children, preview, isLocked }: { children: Snippet; preview: Snippet; isLocked: boolean } = $props();
</script>

<div class="columns">
  <div class="stack" inert={isLocked}>{@render children()}</div>
  {@render preview()}
</div>

<style>
  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s4);
  }
  @media (min-width: 1100px) {
    .columns {
      grid-template-columns: minmax(0, 3fr) minmax(0, 2fr);
    }
  }
</style>
