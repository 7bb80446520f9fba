<script lang="ts">
  import { tick } from 'svelte';

  import { changes } from '../api/backups';
  import BackupList from '../backups/BackupList.svelte';
  import { confirm } from '../backups/change';
  import Jobs from '../backups/Jobs.svelte';
  import { followBackups } from '../backups/overview.svelte';
  import RunForm from '../backups/RunForm.svelte';
  import ScheduleForm from '../backups/ScheduleForm.svelte';
  import Schedules from '../backups/Schedules.svelte';
  import TargetForm from '../backups/TargetForm.svelte';
  import VerifyForm from '../backups/VerifyForm.svelte';
  import { cluster } from '../cluster.svelte';
  import { ago } from '../model/backupAge';
  import { lacking, summaryOf, usualTarget, type Schedule, type Target } from '../model/backups';
  import { names } from '../model/format';
  import { toResource } from '../model/route';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  type Open =
    | { form: 'target'; old: Target | undefined }
    | { form: 'schedule'; old: Schedule | undefined }
    | { form: 'run'; vms: string[] }
    | { form: 'verify'; target: string };

  /** Limit of the VMs without a recent backup that are listed until the user asks for all. */
  const LACKS_SHOWN = 10;

  let { view }: { view: View } = $props();
  const found = followBackups(() => view);
  const overview = $derived(found.overview);
  const vms = $derived(Object.keys(view.machines));
  const minute = $derived(Math.floor(cluster.now / 60_000));
  const lacks = $derived(overview ? lacking(vms, overview, minute * 60_000) : []);
  /** A test restore that went well is on its VM's page. */
  const others = $derived(
    overview?.jobs.filter((job) => job.kind !== 'vm' && (!job.vm || job.failure || job.is_overdue)) ?? [],
  );
  let open = $state.raw<Open | null>(null);
  let showsAll = $state(false);
  let browsed = $state('');
  let list = $state<HTMLElement>();
  const close = () => (open = null);

  async function browse(target: string): Promise<void> {
    browsed = target;
    await tick();
    list?.scrollIntoView({ block: 'nearest' });
  }

  const prune = (name: string) =>
    confirm({ title: `Remove old backups from ${name}`, verb: 'Prune', isDangerous: true }, changes.prune(name));

  function remove(name: string): void {
    const wording = { title: `Remove backup target ${name}`, verb: 'Remove', isDangerous: true };
    confirm({ ...wording, done: `${name} was removed.` }, changes.removeTarget(name));
  }
</script>

{#snippet status()}{#if overview}<State {...summaryOf(overview, lacks, vms.length)} />{/if}{/snippet}

<Page title="Backups" state={status}>
  {#snippet facts()}Backups are encrypted and deduplicated. Plain restic can restore them without Hafen.{/snippet}
  {#snippet actions()}
    {#if overview?.may_change && overview.targets.length}
      <button class={{ main: !open }} onclick={() => (open = { form: 'run', vms: [] })}>Back up now</button>
    {/if}
  {/snippet}
  <Unavailable on={found.request} what="backups" role="Viewer" />
  {#if overview}
    {const { targets, may_change: mayChange } = $derived(overview)}
    {#key open}
      {#if open?.form === 'target'}
        <TargetForm old={open.old} taken={targets.map(({ name }) => name)} host={view.about.host} {close} />
      {:else if open?.form === 'schedule'}<ScheduleForm {view} {overview} old={open.old} {close} />
      {:else if open?.form === 'run'}
        <RunForm {view} {targets} target={usualTarget(overview, open.vms[0] ?? '')} vms={open.vms} {close} />
      {:else if open?.form === 'verify'}<VerifyForm target={open.target} {close} />{/if}
    {/key}
    {#if targets.length && lacks.length}
      <Card title="VMs without a recent backup" tone={lacks[0]?.state.tone}>
        <table class="data stacked">
          <thead>
            <tr>
              <th>VM</th><th>State</th><th>Last good backup</th><th>Schedule</th>
              {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each showsAll ? lacks : lacks.slice(0, LACKS_SHOWN) as { vm, state, cause, lastGoodMs, schedules } (vm)}
              <tr>
                <th scope="row"><a href={toResource(vm, 'backups')}>{vm}</a></th>
                <td class="wraps">
                  <State {...state} />
                  {#if cause}<p class="red"><Coded text={cluster.sentence(cause)} /></p>{/if}
                </td>
                <td data-label="Last good backup">{ago(lastGoodMs, cluster.now)}</td>
                <td data-label="Schedule">{names(schedules) || 'None'}</td>
                {#if mayChange}
                  <td class="row-actions">
                    <button aria-label="Back up {vm}" onclick={() => (open = { form: 'run', vms: [vm] })}>
                      Back up
                    </button>
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
        {#if !showsAll && lacks.length > LACKS_SHOWN}
          <button class="link" onclick={() => (showsAll = true)}>Show {lacks.length - LACKS_SHOWN} more</button>
        {/if}
      </Card>
    {/if}
    {#if targets.length}<Schedules {overview} edit={(old) => (open = { form: 'schedule', old })} />{/if}
    <Card title="Targets">
      {#snippet actions()}
        {#if mayChange}
          <button
            class={targets.length || open ? 'quiet' : 'main'}
            onclick={() => (open = { form: 'target', old: undefined })}
          >
            <Icon name="plus" />Add target
          </button>
        {/if}
      {/snippet}
      {#if targets.length}
        <table class="data stacked">
          <thead>
            <tr>
              <th>Name</th><th>Repository</th>
              {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each targets as target (target.name)}
              {const { name } = $derived(target)}
              <tr>
                <th scope="row">{name}</th>
                <td class="wraps">
                  <code>{target.repository}</code>{#if target.append_only}<small>Append-only</small>{/if}
                </td>
                {#if mayChange}
                  <td class="row-actions">
                    <button aria-label="Browse {name}" onclick={() => browse(name)}>Browse</button>
                    <button aria-label="Verify {name}" onclick={() => (open = { form: 'verify', target: name })}>
                      Verify
                    </button>
                    <button aria-label="Prune {name}" disabled={target.append_only} onclick={() => prune(name)}>
                      Prune
                    </button>
                    <button aria-label="Edit target {name}" onclick={() => (open = { form: 'target', old: target })}>
                      Edit
                    </button>
                    <button aria-label="Remove target {name}" onclick={() => remove(name)}>Remove</button>
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
      {:else}
        <div class="no-rows">
          <Icon name="host" /><b>No backup targets</b>
          <p>Add a share or a server for backups. To restore the VMs of a lost cluster, add the target that it had.</p>
        </div>
      {/if}
      {#if !mayChange}<p class="footnote">Only an administrator can change, run and restore backups.</p>{/if}
    </Card>
    {#if targets.some(({ name }) => name === browsed)}
      <div class="stack" bind:this={list}>
        {#key browsed}<BackupList {view} {overview} target={browsed} choose={browse} />{/key}
      </div>
    {/if}
    {#if others.length}<Card title="Other jobs"><Jobs jobs={others} namesVms /></Card>{/if}
  {/if}
</Page>
