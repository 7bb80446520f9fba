<script lang="ts">
  import { untrack } from 'svelte';

  import Options from '../admin/Options.svelte';
  import { backupDetails } from '../api/backups';
  import { choices as loadChoices } from '../api/images';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Input from '../forms/Input.svelte';
  import Select from '../forms/Select.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { restoreForm, restoreOf, type Backup } from '../model/backups';
  import { poolList } from '../model/choices';
  import { bytes, clock } from '../model/format';
  import { nameError } from '../model/sizes';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import FormWithPreview from '../vm/FormWithPreview.svelte';

  type Props = { view: View; target: string; vm: string; backup: Backup; close: () => void };
  let { view, target, vm, backup, close }: Props = $props();
  const form = $state(untrack(() => restoreForm(vm, view.machines)));
  const exists = untrack(() => Object.hasOwn(view.machines, vm));
  const modes = $derived({
    new: { name: 'As a new VM', about: `${vm} is not touched.` },
    'in-place': { name: 'In place', about: `${vm} loses all changes since the backup.` },
  });
  const choices = asked(() => true, loadChoices);
  const details = asked(
    () => backup.id,
    (id) => backupDetails(target, id),
  );
  let isRunning = $state(false);
  const error = $derived(form.mode === 'new' && !isRunning ? nameError(form.name.trim(), view) : '');
  const title = $derived(`Restore ${vm} from ${clock(backup.time_ms, cluster.now)}`);
  let box: HTMLElement;

  $effect(() => box.focus());
</script>

<div bind:this={box} tabindex="-1" role="group" aria-label="Restore">
  <FormWithPreview isLocked={isRunning}>
    <Card {title} tone="busy">
      {#if exists}<Options label="Restore" bind:value={form.mode} among={['new', 'in-place']} texts={modes} />{/if}
      {#if form.mode === 'new'}<Input label="Name" bind:value={form.name} {error} />{/if}
      <Waiting on={choices} what="pools and bridges" />
      {#if choices.value}
        <Select
          label="Storage"
          about={details.value?.disks.map((disk) => `${disk.name}: ${bytes(disk.bytes)}`).join(', ') ?? ''}
          among={{ '': 'As in the backup', ...poolList(choices.value) }}
          bind:value={form.pool}
        />
        <Waiting on={details} what="the network cards" />
        {#each details.value?.bridges ?? [] as old (old)}
          <Select
            label="Bridge for {old}"
            among={choices.value.bridges}
            bind:value={() => form.bridges[old] ?? old, (bridge: string) => (form.bridges[old] = bridge)}
          />
        {/each}
      {/if}
      {#if form.mode === 'new'}
        <Input
          label="Gone cluster"
          hint="for a backup of another cluster"
          about="Type its name to confirm that it no longer runs any VM."
          bind:value={form.goneCluster}
        />
        <label class="tick indented"><input type="checkbox" bind:checked={form.starts} /> Start the new VM</label>
      {:else}
        <label class="tick indented">
          <input type="checkbox" bind:checked={form.deletesReplaced} /> Delete the disks that are replaced
        </label>
      {/if}
      <label class="tick indented">
        <input type="checkbox" bind:checked={form.isTrusted} /> Trust the definition: keep the host's files and devices that
        it names
      </label>
    </Card>
    {#snippet preview()}
      <VmChange
        request={error ? null : restoreOf(target, vm, backup.id, form)}
        idle="Correct the marked fields."
        verb="Restore"
        {close}
        bind:isRunning
      />
    {/snippet}
  </FormWithPreview>
</div>

<style>
  div:focus-visible {
    outline: none;
  }
</style>
