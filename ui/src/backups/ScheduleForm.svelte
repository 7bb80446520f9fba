<script lang="ts">
  import { untrack } from 'svelte';

  import Checklist from '../admin/Checklist.svelte';
  import Form from '../admin/Form.svelte';
  import Options from '../admin/Options.svelte';
  import { changes } from '../api/backups';
  import Input from '../forms/Input.svelte';
  import Select from '../forms/Select.svelte';
  import { intervals, KEEP, scheduleErrors, scheduleForm, scheduleOptions } from '../model/backupForms';
  import type { Overview, Schedule } from '../model/backups';
  import type { View } from '../model/types';
  import { confirmForm } from './change';

  /** Adds a schedule, or edits `old`. */
  type Props = { view: View; overview: Overview; old: Schedule | undefined; close: () => void };
  let { view, overview, old, close }: Props = $props();
  const SELECTIONS = {
    all: { name: 'All VMs', about: 'Also those that are created later' },
    chosen: { name: 'Chosen VMs', about: 'By their names or tags' },
  };
  const TIMES = ['02:00', 'sat,sun 02:00', '02:00 14:00', 'every 4h'];
  const ZONES = [...new Set(['UTC', ...Intl.supportedValuesOf('timeZone')])];
  const targets = $derived(overview.targets.map(({ name }) => name));
  const taken = $derived(overview.schedules.map(({ name }) => name));
  const vms = $derived(Object.keys(view.machines));
  const tags = $derived([...new Set(Object.values(view.machines).flatMap((vm) => vm.tags ?? []))]);
  const form = $state(
    untrack(() => scheduleForm(old, targets[0] ?? '', Intl.DateTimeFormat().resolvedOptions().timeZone)),
  );
  const id = $props.id();

  function submit(): Promise<void> {
    const [name, verb] = [form.name.trim(), old ? 'Save' : 'Add'];
    const wording = { title: `${verb} backup schedule ${name}`, verb, done: `${name} was saved.`, onaccepted: close };
    return confirmForm(wording, changes.putSchedule(name, scheduleOptions($state.snapshot(form)), old?.etag));
  }
</script>

<Form
  title={old ? `Edit ${old.name}` : 'New backup schedule'}
  verb={old ? 'Save…' : 'Add…'}
  errors={scheduleErrors(form, old, taken)}
  {submit}
  cancel={close}
>
  {#snippet children(errors)}
    {#if !old}<Input label="Name" bind:value={form.name} error={errors['name']} />{/if}
    <Select label="Target" among={targets} bind:value={form.target} />
    <Options label="Back up" bind:value={form.selection} among={['all', 'chosen']} texts={SELECTIONS} />
    {#if form.selection === 'chosen'}
      <Checklist label="VMs" bind:chosen={form.vms} among={vms} none="No VMs" error={errors['vms']} />
      <Checklist label="Tags" bind:chosen={form.tags} among={tags} none="No VM has a tag." />
    {/if}
    {#if form.selection === 'all' || form.tags.length}
      <Checklist label="Except" bind:chosen={form.exclude} among={vms} none="No VMs" />
    {/if}
    <Input
      label="Times"
      about="Such as {TIMES.map((one) => `"${one}"`).join(', ')}."
      offers={TIMES}
      bind:value={form.at}
      error={errors['at']}
    />
    <Input label="Time zone" offers={ZONES} bind:value={form.timeZone} />
    <div class="field" role="group" aria-labelledby={id}>
      <div class="label" {id}>Backups to keep</div>
      <div>
        <div class="counts">
          {#each Object.entries(KEEP) as [period, label] (period)}
            <label>
              <input
                inputmode="numeric"
                placeholder="0"
                aria-invalid={!!errors['keep']}
                bind:value={() => form.keep[period] ?? '', (count) => (form.keep[period] = count)}
              />
              <small>{label}</small>
            </label>
          {/each}
        </div>
        {#if errors['keep']}<p class="red" role="alert">{errors['keep']}</p>{/if}
      </div>
    </div>
    <Input label="Bandwidth limit" hint="MiB/s" placeholder="None" bind:value={form.limit} error={errors['limit']} />
    <Select label="Verify the target" among={intervals(form.verifyEvery)} bind:value={form.verifyEvery} />
    <Select
      label="Test restore"
      about="Boots a copy of each VM without a network, and reports whether it came up."
      among={intervals(form.testEvery)}
      bind:value={form.testEvery}
    />
  {/snippet}
</Form>

<style>
  .counts {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(56px, 1fr));
    gap: var(--s2);
  }
  .counts label {
    display: grid;
    min-width: 0;
  }
  .counts input {
    width: 100%;
    min-width: 0;
  }
</style>
