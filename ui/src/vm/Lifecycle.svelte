<script lang="ts">
  import { api } from '../api';
  import type { VmDetails } from '../api/vm';
  import { asked } from '../asked.svelte';
  import { desk } from '../desk.svelte';
  import Input from '../forms/Input.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { toGuest, toResource } from '../model/route';
  import { nameError } from '../model/sizes';
  import type { View, VmRequest } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** The changes of a VM as a whole. The address's fragment selects one. */
  let {
    view,
    name: vm,
    details,
    isActive,
  }: { view: View; name: string; details: VmDetails; isActive: boolean } = $props();
  const CHANGES = {
    rename: { label: 'Rename', verb: 'Rename' },
    clone: { label: 'Clone', verb: 'Clone' },
    edit: { label: 'Edit definition', verb: 'Save definition' },
    accept: { label: 'Keep hot-plugged devices', verb: 'Save definition' },
    delete: { label: 'Delete', verb: 'Delete' },
  };
  type Change = keyof typeof CHANGES;
  const offered = $derived.by((): Change[] => {
    if (details.has_definition)
      return ['rename', 'clone', 'edit', ...(isActive ? (['accept'] as const) : []), 'delete'];
    return details.hypervisor === 'qemu' ? ['rename', 'delete'] : ['delete'];
  });
  const chosen = $derived(desk.route && offered.find((one) => `#${one}` === location.hash));
  let box = $state<HTMLElement>();
  // A menu leads here, and the card may be below the visible part of the page.
  $effect(() => {
    if (chosen) box?.scrollIntoView({ block: 'nearest' });
  });
  const form = $state({ name: '', withDisks: false });
  const name = $derived(form.name.trim());
  /** Once the change runs, the new name exists. */
  let isRunning = $state(false);
  const error = $derived(name && !isRunning ? nameError(name, view) : '');
  const definition = asked(() => (chosen === 'edit' ? vm : null), api.definition);
  let text = $derived(definition.value?.text ?? '');

  const request = $derived.by((): VmRequest | null => {
    const known = definition.value;
    if (chosen === 'rename' || chosen === 'clone') return name && !error ? { change: chosen, vm, name } : null;
    if (chosen === 'edit')
      return known && text !== known.text ? { change: 'edit', vm, definition: text, was: known.digest } : null;
    return chosen === 'accept' ? { change: 'accept', vm } : { change: 'delete', vm, with_disks: form.withDisks };
  });
  const next = $derived(chosen === 'delete' ? '/' : toResource(chosen === 'rename' || chosen === 'clone' ? name : vm));
</script>

<div bind:this={box} class={{ cards: chosen }}>
  <Card title="Manage">
    <div class="stack">
      <div class="actions">
        {#each offered as one (one)}
          <button
            aria-pressed={one === chosen}
            onclick={() => desk.go(`${toGuest(vm)}${one === chosen ? '' : `#${one}`}`, true, false)}
          >
            {CHANGES[one].label}…
          </button>
        {/each}
      </div>
      {#if desk.route && !chosen && ['#rename', '#clone'].includes(location.hash)}
        <p class="soft">This needs a VM whose definition the cluster keeps.</p>
      {:else if chosen === 'rename'}
        <Input label="New name" bind:value={form.name} {error} about={isActive ? `This restarts ${vm}.` : ''} />
      {:else if chosen === 'clone'}
        <Input
          label="Name of the clone"
          bind:value={form.name}
          {error}
          about="{vm} must be off while its disks are copied."
        />
      {:else if chosen === 'edit'}
        <Waiting on={definition} what="the definition" />
        {#if definition.value}
          <p class="soft">Add or remove disks and network cards here. Changes take effect at the next start.</p>
          <textarea class="code" rows="24" bind:value={text} aria-label="Definition" spellcheck="false"></textarea>
        {/if}
      {:else if chosen === 'accept'}
        <p class="soft">Devices that were added to or removed from the running VM become part of its definition.</p>
      {:else if chosen === 'delete' && details.has_definition}
        <label class="tick"><input type="checkbox" bind:checked={form.withDisks} /> Also delete the disks</label>
      {/if}
    </div>
  </Card>
  {#if chosen}
    {#key chosen}
      <VmChange
        {request}
        {next}
        bind:isRunning
        idle={chosen === 'edit' ? 'The definition is unchanged.' : 'Enter a name.'}
        verb={chosen === 'delete' ? `Delete ${vm}` : CHANGES[chosen].verb}
      />
    {/key}
  {/if}
</div>

<style>
  [aria-pressed='true'] {
    border-color: var(--accent);
    background: var(--accent-soft);
    color: var(--accent);
  }
</style>
