<script lang="ts">
  import { snapshotsOf } from '../api/backups';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Input from '../forms/Input.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { ago } from '../model/backupAge';
  import { given } from '../model/choices';
  import { clock } from '../model/format';
  import { toResource } from '../model/route';
  import { snapshotName, snapshotState } from '../model/snapshots';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Icon from '../parts/Icon.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';
  import { confirmChange } from './change';
  import { configurationVersion } from './facts.svelte';
  import FormWithPreview from './FormWithPreview.svelte';

  let { view, name: vm }: { view: View; name: string } = $props();
  const found = asked(
    () => configurationVersion(view),
    () => snapshotsOf(vm),
  );
  const snapshots = $derived(found.value?.snapshots ?? []);
  const isFull = $derived(snapshots.length >= (found.value?.maximum ?? Infinity));
  const form = $state({ name: '', description: '' });
  let isOpen = $state(false);
  let isRunning = $state(false);
  const name = $derived(form.name.trim());

  function open(): void {
    const taken = snapshots.map((one) => one.name);
    [form.name, form.description, isOpen] = [snapshotName(cluster.now, taken), '', true];
  }

  const revert = (name: string) =>
    confirmChange(
      { title: `Revert ${vm} to ${name}`, verb: 'Revert', isDangerous: true, typed: vm },
      { change: 'revert-snapshot', vm, name },
    );
  const remove = (name: string) =>
    confirmChange(
      { title: `Delete snapshot ${name} of ${vm}`, verb: 'Delete', isDangerous: true },
      { change: 'delete-snapshot', vm, name },
    );
</script>

<Unavailable on={found} what="snapshots" role="Viewer" />
{#if isOpen}
  <FormWithPreview isLocked={isRunning}>
    <Card title="New snapshot" tone="busy">
      <Input label="Name" bind:value={form.name} />
      <Input label="Description" hint="optional" bind:value={form.description} />
    </Card>
    {#snippet preview()}
      <VmChange
        request={name ? { change: 'create-snapshot', vm, name, description: given(form.description) } : null}
        idle="Enter a name."
        verb="Create"
        close={() => (isOpen = false)}
        bind:isRunning
      />
    {/snippet}
  </FormWithPreview>
{/if}
{#if found.value}
  {const { unavailable, maximum } = $derived(found.value)}
  <Card title="Snapshots">
    {#snippet actions()}
      <button class="quiet" disabled={!!unavailable || isFull || isOpen} onclick={open}>
        <Icon name="plus" />Take snapshot
      </button>
    {/snippet}
    {#if snapshots.length}
      <table class="data stacked">
        <thead>
          <tr>
            <th>Name</th><th>Description</th><th>Taken</th><th>State</th><th>
              <span class="visually-hidden">Actions</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {#each snapshots.toReversed() as snapshot (snapshot.name)}
            {const { name, created_ms: ms, state } = $derived(snapshot)}
            <tr>
              <th scope="row">{name}</th>
              <td class="wraps">{snapshot.description}</td>
              <td>{clock(ms, cluster.now)} <small>{ago(ms, cluster.now)}</small></td>
              <td><State {...snapshotState(snapshot)} /></td>
              <td class="row-actions">
                <button aria-label="Revert to {name}" disabled={state !== 'complete'} onclick={() => revert(name)}>
                  Revert
                </button>
                <button aria-label="Delete {name}" onclick={() => remove(name)}>Delete</button>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else}
      <div class="no-rows">
        <Icon name="history" /><b>No snapshots</b>
        <p>A snapshot keeps the disks as they are, so that you can go back after an update.</p>
      </div>
    {/if}
    {#if unavailable}<p class="notice tone-neutral"><Coded text={cluster.sentence(unavailable)} /></p>
    {:else}
      <p class="footnote">
        {#if isFull}A VM can have {maximum} snapshots. Delete one to take another.{/if}
        A snapshot is lost with its pool, and a <a href={toResource(vm, 'backups')}>backup</a> is not.
      </p>
    {/if}
  </Card>
{/if}
