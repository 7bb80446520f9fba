<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import Choice from '../forms/Choice.svelte';
  import { clock } from '../model/format';
  import type { Schemas } from '../model/types';
  import PastPlan from './PastPlan.svelte';

  /** One of the scheduler's past plans, at first the first of the list. */
  let { plans, isFailure }: { plans: readonly Schemas['PlanReference'][]; isFailure: boolean } = $props();
  const keyOf = ({ host, number, at_ms: at }: Schemas['PlanReference']) => `${host} ${number} ${at}`;
  let chosen = $state('');
  const plan = $derived(plans.find((one) => keyOf(one) === chosen) ?? plans[0]);
  const labels = $derived(
    Object.fromEntries(
      plans.map((one) => [keyOf(one), `${clock(one.at_ms, cluster.now)}, plan ${one.number} of ${one.host}`]),
    ),
  );
</script>

{#if plan}
  {#if plans.length > 1}
    <p><Choice label="Plan" value={keyOf(plan)} among={labels} choose={(key) => (chosen = key)} /></p>
  {/if}
  {#key keyOf(plan)}<PastPlan reference={plan} {isFailure} />{/key}
{/if}

<style>
  p {
    max-width: 320px;
    margin-bottom: var(--s2);
  }
</style>
