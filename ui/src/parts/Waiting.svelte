<script lang="ts">
  import type { Asked } from '../asked.svelte';
  import Coded from './Coded.svelte';

  /** Stands where an answer will. */
  let { on }: { on: Asked<unknown> } = $props();
</script>

{#if on.error}<p class="red" role="alert"><Coded text={on.error} /></p>
{:else if on.isWaiting && on.value === undefined}<p class="soft" role="status">Asking …</p>{/if}
