<script lang="ts">
  import { activity } from '../api/incident';
  import { followed } from '../followed.svelte';
  import { namesInEvents } from '../model/resources';
  import { toHistory } from '../model/route';
  import type { View } from '../model/types';
  import ActivityRows from './ActivityRows.svelte';
  import Unavailable from './Unavailable.svelte';

  /** The last events, changes and tasks of a VM or host, or else of the cluster. */
  let {
    view,
    about = '',
    limit = 30,
  }: { view: View; about?: string | undefined; limit?: number | undefined } = $props();
  const found = followed(
    () => view,
    () => ({ about: about && [...namesInEvents(view, about)].join(), limit }),
    activity,
  );
</script>

<Unavailable on={found} what="the activity" role="viewer" />
{#if found.value}
  {#if found.value.entries.length}<ActivityRows entries={found.value.entries} />
  {:else}<p class="soft">No recent events</p>{/if}
  <p class="all"><a href={toHistory({ about })}>Show all activity</a></p>
{/if}

<style>
  .all {
    padding-top: var(--s2);
    text-align: right;
  }
</style>
