<script lang="ts">
  import { backupsIn, changes } from '../api/backups';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Choice from '../forms/Choice.svelte';
  import { ago } from '../model/backupAge';
  import { CONSISTENCY, newestOfEach, type Backup, type Overview } from '../model/backups';
  import { bytes, clock } from '../model/format';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { confirm } from './change';
  import ConfigurationForm from './ConfigurationForm.svelte';
  import RestoreAllForm from './RestoreAllForm.svelte';
  import RestoreForm from './RestoreForm.svelte';

  /** The backups in a target: those of `vm`, or without one the newest of each VM. `choose` shows another target. */
  type Props = { view: View; overview: Overview; target: string; vm?: string; choose: (target: string) => void };
  let { view, overview, target, vm = '', choose }: Props = $props();
  const STEP = 30;
  /** The repository is read again only when a job has changed it. */
  const newest = $derived(
    overview.jobs
      .filter((job) => job.target === target && (job.kind === 'prune' || (job.kind === 'vm' && job.vm === vm)))
      .map((job) => job.last_good_ms),
  );
  const found = asked(
    () => newest,
    () => backupsIn(target, vm),
  );
  const each = $derived(newestOfEach(found.value ?? []));
  /** The VM whose older backups are shown too. */
  let only = $state('');
  const rows = $derived(vm || only ? (found.value ?? []).filter((backup) => backup.vm === (vm || only)) : each);
  let limit = $state(STEP);
  let restore = $state.raw<{ vm: string; backup: Backup } | null>(null);
  let configuration = $state.raw<Backup | null>(null);
  let restoresAll = $state(false);
  const lacksVms = $derived(!vm && each.some((backup) => backup.vm && !Object.hasOwn(view.machines, backup.vm)));

  const test = (vm: string, { id }: Backup) =>
    confirm({ title: `Test a backup of ${vm}`, verb: 'Test' }, changes.test({ vm, target, backup: id }));
</script>

{#if restore}{#key restore}<RestoreForm {view} {target} {...restore} close={() => (restore = null)} />{/key}{/if}
{#if restoresAll}<RestoreAllForm {target} close={() => (restoresAll = false)} />{/if}
{#if configuration}<ConfigurationForm {target} backup={configuration} close={() => (configuration = null)} />{/if}
<Card title="Backups in {target}">
  {#snippet actions()}
    <div class="actions filters">
      {#if !vm && each.length}
        {const among = $derived(Object.fromEntries(each.flatMap(({ vm }) => (vm ? [[vm, `All of ${vm}`]] : []))))}
        <Choice label="VM" value={only} among={{ '': 'Newest of each VM', ...among }} choose={(one) => (only = one)} />
      {/if}
      {#if overview.targets.length > 1}
        <Choice label="Shown target" value={target} among={overview.targets.map(({ name }) => name)} {choose} />
      {/if}
      {#if lacksVms}<button class="quiet" onclick={() => (restoresAll = true)}>Restore missing VMs</button>{/if}
      <button class="quiet" disabled={found.isWaiting} onclick={found.retry}>Reload</button>
    </div>
  {/snippet}
  <Waiting on={found} what="the backups" />
  {#if rows.length}
    <table class="data stacked">
      <thead>
        <tr>
          {#if !vm}<th>VM</th>{/if}
          <th>Time</th><th>Consistency</th><th>Size</th><th>Added</th>
          <th><span class="visually-hidden">Actions</span></th>
        </tr>
      </thead>
      <tbody>
        {#each rows.slice(0, limit) as backup (backup.id)}
          {const { vm: name, time_ms: ms } = $derived(backup)}
          {const time = $derived(clock(ms, cluster.now))}
          <tr>
            {#if !vm}<th scope="row">{name ?? 'Configuration'}</th>{/if}
            <td title={backup.id}>
              {time} <small>{ago(ms, cluster.now)}{backup.is_own ? '' : ', by another cluster'}</small>
            </td>
            {#if name}<td>{CONSISTENCY[backup.consistency]}</td>
              <td data-label="Size">{bytes(backup.bytes)}</td>
              <td data-label="Added">{bytes(backup.added_bytes)}</td>{:else}<td colspan="3">
                The cluster's settings, without disks
              </td>{/if}
            <td class="row-actions">
              {#if name}
                <button aria-label="Restore {name} from {time}" onclick={() => (restore = { vm: name, backup })}>
                  Restore
                </button>
                <button aria-label="Test {name} from {time}" onclick={() => test(name, backup)}>Test</button>
              {:else}
                <button aria-label="Download the configuration from {time}" onclick={() => (configuration = backup)}>
                  Download
                </button>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if rows.length > limit}
      <button class="link" onclick={() => (limit += 10 * STEP)}>Show {rows.length - limit} more</button>
    {/if}
  {:else if found.value}<p class="soft">No backups{vm && ` of ${vm}`} in {target}</p>{/if}
</Card>

<style>
  .filters :global(select) {
    width: auto;
  }
</style>
