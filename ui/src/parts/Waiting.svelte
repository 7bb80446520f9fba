<script lang="ts">
  import type { Asked } from '../asked.svelte';
  import Loading from './Loading.svelte';
  import Problem from './Problem.svelte';

  /** The loading state or the error of a request. Nothing once it has its answer. */
  let { on, what = '' }: { on: Asked<unknown>; what?: string } = $props();
</script>

{#if on.error}<Problem error={on.error} retry={on.retry} />
{:else if on.isWaiting && on.value === undefined}<Loading {what} />{/if}
