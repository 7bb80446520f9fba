<script lang="ts">
  import type { Asked } from '../asked.svelte';
  import Waiting from './Waiting.svelte';

  /** Like `Waiting`, but a missing role, or a host without such a feature, is a plain notice and no error. */
  let { on, what, role }: { on: Asked<unknown>; what: string; role: string } = $props();
</script>

{#if on.error && on.refusal?.kind === 'permission'}
  <p class="notice tone-neutral" role="status">You need the role {role} to see {what}.</p>
{:else if on.error && on.refusal?.kind === 'not-available'}
  <p class="notice tone-neutral" role="status">
    Not available here. A simulated host has no network or storage to configure.
  </p>
{:else}<Waiting {on} {what} />{/if}
