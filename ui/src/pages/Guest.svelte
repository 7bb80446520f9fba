<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { memory } from '../model/format';
  import { toEdit, toResource } from '../model/route';
  import type { VmRequest } from '../model/types';
  import Fix from '../parts/Fix.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** Changes the definition of a VM, one change at a time. */
  let { name: vm }: { name: string } = $props();
  const ACTS = {
    resize: 'Resize',
    grow: 'Enlarge a disk',
    edit: 'Edit its definition',
    accept: 'Keep the hardware that it runs with',
    clone: 'Copy',
    delete: 'Delete',
  };
  const found = asked(() => vm, api.definition);
  let chosen = $state<keyof typeof ACTS>(location.hash === '#accept' ? 'accept' : 'resize');
  const act = $derived(found.error ? 'delete' : chosen);
  const form = $state({ memory: '', most: '', cpus: '', disk: '', size: '', name: '', withDisks: false });
  let text = $derived(found.value?.text ?? '');
  const disk = $derived(form.disk || (found.value?.disks[0]?.name ?? ''));
  const size = asked(
    () => (act === 'grow' && disk) || null,
    (disk) => api.diskSize(vm, disk),
  );

  const request = $derived.by((): VmRequest | false => {
    const [size, most, cpus, name] = [form.memory, form.most, form.cpus, form.name].map((one) => one.trim() || null);
    const all: Record<typeof act, VmRequest | false> = {
      resize: !!(size ?? most ?? cpus) &&
        /^\d*$/.test(cpus ?? '') && {
          change: 'resize',
          vm,
          memory: size ?? null,
          max_memory: most ?? null,
          cpus: cpus ? Number(cpus) : null,
        },
      grow: !!form.size.trim() && { change: 'grow', vm, disk, size: form.size },
      edit: text !== found.value?.text && { change: 'edit', vm, definition: text, was: found.value?.digest ?? '' },
      accept: { change: 'accept', vm },
      clone: !!name && { change: 'clone', vm, name },
      delete: { change: 'delete', vm, with_disks: form.withDisks },
    };
    return all[act];
  });
</script>

<div class="answer-head">
  <h1>Change {vm}</h1>
  <p>Its place, operations and options are <a href={toEdit(vm)}>in the configuration</a>.</p>
</div>
<Waiting on={found} />
<Fix remedy={found.refusal?.form?.remedy} />
{#if found.value ?? found.error}
  <div class="split editor">
    <div>
      <fieldset class="ticks">
        <legend>What</legend>
        {#each Object.entries(found.error ? { delete: ACTS.delete } : ACTS) as [one, label] (one)}
          <label>
            <input type="radio" name="act" checked={act === one} onchange={() => (chosen = one as typeof act)} />
            {label}
          </label>
        {/each}
      </fieldset>
      {#if act === 'resize'}
        <Input
          label="Memory"
          bind:value={form.memory}
          placeholder={memory(found.value?.memory_mib)}
          about="Such as 512M or 4G. It changes at once. Above the maximum, raise that too."
        />
        <Input label="Maximum memory" bind:value={form.most} placeholder={memory(found.value?.max_memory_mib)} />
        <Input label="CPUs" bind:value={form.cpus} placeholder={String(found.value?.cpus)} about="A whole number." />
      {:else if act === 'grow'}
        <Row label="Disk">
          {#snippet children(id)}
            <Choice
              {id}
              value={disk}
              among={Object.fromEntries(found.value?.disks.map((one) => [one.name, `${one.name}: ${one.path}`]) ?? [])}
              choose={(one) => (form.disk = one)}
            />
          {/snippet}
        </Row>
        <Input
          label="New size"
          bind:value={form.size}
          about="{size.value ? `It has ${memory(size.value.mib)}. ` : ''}Such as 40G."
        />
      {:else if act === 'edit'}
        <textarea class="code" rows="24" bind:value={text} aria-label="Its definition" spellcheck="false"></textarea>
      {:else if act === 'accept'}
        <p class="soft">What was plugged in while it runs becomes part of its definition.</p>
      {:else if act === 'clone'}
        <Input label="Name of the copy" bind:value={form.name} about="{vm} must be off while its disks are copied." />
      {:else if found.value}
        <label class="tick"><input type="checkbox" bind:checked={form.withDisks} /> Delete its disks, too</label>
      {/if}
    </div>
    {#key act}
      <VmChange
        request={request || null}
        idle="Nothing is changed yet."
        verb={act === 'delete' ? `Delete ${vm}` : 'Do it'}
        next={act === 'delete' ? '/' : toResource(act === 'clone' ? form.name.trim() : vm)}
      />
    {/key}
  </div>
{/if}
