<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import Diff from './Diff.svelte';
  import Waiting from './Waiting.svelte';

  /** The configuration before and after the change that led to a version. */
  let { version }: { version: string } = $props();
  const found = asked(() => version, api.difference);
</script>

<Waiting on={found} />
{#if found.value}<Diff text={found.value.diff || 'Only hidden values differ.'} />{/if}
