<script lang="ts">
  import { changes } from '../api/backups';
  import { cluster } from '../cluster.svelte';
  import { keepText } from '../model/backupForms';
  import { selectionText, type Overview, type Schedule } from '../model/backups';
  import { clock } from '../model/format';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import State from '../parts/State.svelte';
  import { confirm } from './change';

  /** `edit` opens the form of a schedule, or that of a new one. */
  let { overview, edit }: { overview: Overview; edit: (old?: Schedule) => void } = $props();
  const { schedules, may_change: mayChange } = $derived(overview);

  const run = (name: string) => confirm({ title: `Run ${name} now`, verb: 'Back up' }, changes.run({ schedule: name }));

  function toggle({ name, enabled, etag }: Schedule): void {
    const verb = enabled ? 'Disable' : 'Enable';
    const wording = { title: `${verb} ${name}`, verb, done: `${name} was ${verb.toLowerCase()}d.` };
    confirm(wording, changes.putSchedule(name, { enabled: !enabled }, etag));
  }

  function remove(name: string): void {
    const wording = { title: `Remove backup schedule ${name}`, verb: 'Remove', isDangerous: true };
    confirm({ ...wording, done: `${name} was removed.` }, changes.removeSchedule(name));
  }
</script>

<Card title="Schedules">
  {#snippet actions()}
    {#if mayChange}<button class="quiet" onclick={() => edit()}><Icon name="plus" />Add schedule</button>{/if}
  {/snippet}
  {#if schedules.length}
    <table class="data stacked">
      <thead>
        <tr>
          <th>Name</th><th>VMs</th><th>Times</th><th>Next run</th>
          {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
        </tr>
      </thead>
      <tbody>
        {#each schedules as schedule (schedule.name)}
          {const { name, enabled, next_ms: next } = $derived(schedule)}
          {const verb = $derived(enabled ? 'Disable' : 'Enable')}
          <tr>
            <th scope="row">{name}</th>
            <td class="wraps">
              {selectionText(schedule)}<small>To {schedule.target}, keeps {keepText(schedule.keep)}</small>
            </td>
            <td data-label="Times">{schedule.at} <small>{schedule.time_zone}</small></td>
            <td data-label="Next run">
              {#if !enabled}<State tone="neutral" text="Disabled" />{:else if next}{clock(next, cluster.now)}{/if}
            </td>
            {#if mayChange}
              <td class="row-actions">
                <button aria-label="Run {name}" onclick={() => run(name)}>Run</button>
                <button aria-label="Edit schedule {name}" onclick={() => edit(schedule)}>Edit</button>
                <button aria-label="{verb} {name}" onclick={() => toggle(schedule)}>{verb}</button>
                <button aria-label="Remove schedule {name}" onclick={() => remove(name)}>Remove</button>
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
  {:else}<p class="soft">No schedules. VMs are backed up only by hand.</p>{/if}
</Card>
