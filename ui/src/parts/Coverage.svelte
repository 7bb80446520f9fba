<script lang="ts">
  import { names } from '../model/format';
  import type { Schemas } from '../model/types';

  /** A warning if the logs of some hosts could not be read. */
  let { coverage }: { coverage: Schemas['Coverage'] | undefined } = $props();
</script>

{#if coverage?.unread.length}
  <p class="notice tone-warning" role="status">
    The event log of {names(coverage.unread)} could not be read. Events that this host has not seen may be missing.
  </p>
{/if}
