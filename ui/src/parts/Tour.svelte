<script lang="ts">
  import type { View } from '../model/types';

  /** The tour of the demo. Other clusters load nothing of it, and one that is only named like the demo shows nothing. */
  let { view }: { view: View } = $props();
  const mayBeDemo = $derived(view.about.cluster === 'demo');
</script>

{#if mayBeDemo}
  {#await import('./TourPanel.svelte') then { default: TourPanel }}
    <TourPanel {view} />
  {:catch}
    <!-- The console works without its tour. -->
  {/await}
{/if}
