<script lang="ts">
  import Coded from './Coded.svelte';
  import Mark from './Mark.svelte';

  /** An error, with a button to try again. */
  let { error, retry }: { error: string; retry?: (() => unknown) | undefined } = $props();
</script>

<div class="notice tone-bad" role="alert">
  <Mark mark="bad" />
  <p><Coded text={error} /></p>
  {#if retry}<button type="button" onclick={() => retry()}>Retry</button>{/if}
</div>

<style>
  div {
    display: flex;
    align-items: center;
    gap: var(--s2);
  }
  p {
    flex: 1;
    min-width: 0;
    color: var(--ink);
    white-space: pre-line;
  }
</style>
