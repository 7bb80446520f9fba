<script lang="ts">
  import BackupList from '../backups/BackupList.svelte';
  import Jobs from '../backups/Jobs.svelte';
  import { followBackups } from '../backups/overview.svelte';
  import RunForm from '../backups/RunForm.svelte';
  import { usualTarget } from '../model/backups';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view, name: vm }: { view: View; name: string } = $props();
  const found = followBackups(() => view);
  const overview = $derived(found.overview);
  const jobs = $derived(overview?.jobs.filter((job) => job.vm === vm) ?? []);
  const isScheduled = $derived(!!overview?.schedules.some((one) => one.enabled && one.selected.includes(vm)));
  let isRunOpen = $state(false);
  let chosen = $state('');
</script>

<Unavailable on={found.request} what="backups" role="Viewer" />
{#if overview}
  {const { targets, may_change: mayChange } = $derived(overview)}
  {const target = $derived(chosen || usualTarget(overview, vm))}
  {#if isRunOpen}<RunForm {view} {targets} {target} vms={[vm]} close={() => (isRunOpen = false)} />{/if}
  <Card title="Status">
    {#snippet actions()}
      {#if mayChange && targets.length}
        <button class="quiet" onclick={() => (isRunOpen = true)}><Icon name="plus" />Back up now</button>
      {/if}
    {/snippet}
    {#if jobs.length}<Jobs {jobs} />{/if}
    {#if !targets.length}
      <p class="soft">The cluster has no backup target. Add one under <a href="/backups">Backups</a>.</p>
    {:else if !isScheduled}
      <p class={jobs.length ? 'footnote' : 'soft'}>
        No schedule backs {vm} up. Add it to one under <a href="/backups">Backups</a>.
      </p>
    {/if}
    {#if !mayChange}<p class="footnote">Only an administrator can list, run and restore backups.</p>{/if}
  </Card>
  {#if mayChange && target}
    {#key target}<BackupList {view} {overview} {target} {vm} choose={(other) => (chosen = other)} />{/key}
  {/if}
{/if}
