<script lang="ts">
  import { desk } from '../desk.svelte';
  import { buttonFor } from '../model/fixes';

  /** The button for a fix, if the console has one. */
  let { remedy }: { remedy: unknown } = $props();
  const item = $derived(buttonFor(remedy));
</script>

{#if item?.proposal}<button type="button" onclick={() => desk.choose(item)}>{item.label}</button>
{:else if item && item.href !== location.pathname}<a class="button" href={item.href}>{item.label}</a>{/if}
