<script lang="ts">
  import { untrack } from 'svelte';

  import { choices as loadChoices } from '../api/images';
  import { asked } from '../asked.svelte';
  import BridgeChoice from '../create/BridgeChoice.svelte';
  import ImageChoice from '../create/ImageChoice.svelte';
  import HostFile from '../forms/HostFile.svelte';
  import Input from '../forms/Input.svelte';
  import Select from '../forms/Select.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { bridgeOf, FORMATS, poolList, withDefault } from '../model/choices';
  import {
    deviceErrors,
    formOf,
    idleText,
    imageOf,
    listOf,
    needsChoices,
    otherPools,
    requestOf,
    wordsOf,
    type DeviceEdit,
    type Devices,
  } from '../model/devices';
  import type { Errors } from '../model/fields';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import FormWithPreview from './FormWithPreview.svelte';

  /** The form for one change of a device, with its preview. */
  type Props = { view: View; vm: string; edit: DeviceEdit; devices: Devices; close: () => void };
  let { view, vm, edit: opened, devices, close }: Props = $props();
  // Another edit gets another form.
  const edit = untrack(() => opened);
  const form = $state({ ...formOf(edit), host: untrack(() => view.about.host) });
  const { title, verb } = wordsOf(edit);
  const isCd = listOf(edit) === 'cd';
  let isRunning = $state(false);
  let box: HTMLElement;

  const loading = asked(() => (needsChoices(edit) ? true : null), loadChoices);
  const choices = $derived(loading.value);
  const { options } = $derived(devices);
  const buses = $derived(isCd ? options.cd_buses : options.disk_buses);
  const usualPool = $derived(devices.disks.find((disk) => !disk.read_only)?.pool ?? '');
  const errors = $derived<Errors>(isRunning ? {} : deviceErrors(edit, form, choices, usualPool));
  const isWrong = $derived(Object.keys(errors).length > 0);
  const request = $derived(isWrong ? null : requestOf(vm, edit, form, choices));
  const image = $derived(imageOf(edit, form, choices)?.name ?? '');
  const isLoading = $derived(needsChoices(edit) && !choices);

  $effect(() => {
    const opener = document.activeElement;
    box.focus();
    // The form also closes by itself, when the user may be elsewhere.
    return () => void (opener instanceof HTMLElement && document.activeElement === document.body && opener.focus());
  });
</script>

{#snippet tick(key: 'discard' | 'isThin' | 'isForced' | 'deletes' | 'isLinkUp', text: string)}
  <label class="tick"><input type="checkbox" bind:checked={form[key]} /> {text}</label>
{/snippet}

{#snippet path(label: string, about: string)}
  <Input {label} {about} placeholder="None" bind:value={form.path} error={errors['path']} />
{/snippet}

{#snippet newBus()}
  {#if buses.length}<Select label="Bus" among={withDefault(buses)} bind:value={form.bus} />{/if}
{/snippet}

<div bind:this={box} class="device-editor" tabindex="-1" role="group" aria-label={title}>
  <FormWithPreview isLocked={isRunning}>
    <Card {title} tone="busy">
      {#if isLoading}<Waiting on={loading} what="images, pools and bridges" />
      {:else if choices && (edit.do === 'add-disk' || edit.do === 'import-disk')}
        {const isCopy = $derived(edit.do === 'import-disk')}
        {const isExisting = $derived(!isCopy && !!form.path.trim())}
        {#if isCopy}
          <Select
            label="Copy from"
            among={{ file: 'File on a host', image: 'Image of the cluster' }}
            about="A raw, qcow2, VMDK, VHD, VHDX or VDI image. It is not changed."
            bind:value={
              () => (form.isFromImage ? 'image' : 'file'), (of: string) => (form.isFromImage = of === 'image')
            }
          />
          {#if form.isFromImage}
            <ImageChoice
              label="Image"
              kind="disk"
              {choices}
              bind:value={() => image, (name: string) => (form.image = name)}
            />
          {:else}<HostFile kinds={['disk']} bind:host={form.host} bind:path={form.path} error={errors['path']} />{/if}
        {/if}
        {#if !isExisting}
          <Input
            label="Size"
            placeholder={isCopy ? 'That of the image' : ''}
            bind:value={form.size}
            error={errors['size']}
          />
          <Select
            label="Storage"
            among={{ '': usualPool ? `Same as the first disk (${usualPool})` : 'Default', ...poolList(choices) }}
            bind:value={form.pool}
          />
        {/if}
        <details>
          <summary>Advanced</summary>
          {@render newBus()}
          <Select
            label="Format"
            among={withDefault(FORMATS, isExisting ? 'detected' : 'raw')}
            bind:value={form.format}
          />
          {#if !isExisting}{@render tick('isThin', 'Thin: take space only when it is written')}{/if}
          {#if !isCopy}{@render path('Existing disk', 'The path of a file or device that all hosts have.')}{/if}
        </details>
      {:else if choices && (edit.do === 'add-cd' || edit.do === 'insert')}
        {#if !form.path.trim()}
          <ImageChoice
            label="ISO"
            kind="iso"
            none={edit.do === 'add-cd' ? 'None' : ''}
            {choices}
            bind:value={() => image, (name: string) => (form.image = name)}
          />
        {/if}
        <details>
          <summary>Advanced</summary>
          {@render path('Path of an ISO', 'A file that all hosts have, in place of an image.')}
          {#if edit.do === 'add-cd'}{@render newBus()}
          {:else}{@render tick('isForced', 'Open the tray even if the guest has locked it')}{/if}
        </details>
      {:else if choices && (edit.do === 'add-card' || edit.do === 'set-card')}
        {const isNew = $derived(edit.do === 'add-card')}
        <BridgeChoice
          label="Network card"
          bridges={choices.bridges}
          bind:bridge={
            () => (isNew && choices ? bridgeOf(form.card, choices) : form.card.bridge),
            (bridge: string) => (form.card.bridge = bridge)
          }
          bind:vlan={form.card.vlan}
          error={errors['vlan']}
        />
        {#if options.card_models.length}
          <Select
            label="Model"
            among={isNew || !form.card.model ? withDefault(options.card_models) : options.card_models}
            bind:value={form.card.model}
          />
        {/if}
        <Input
          label="MAC address"
          placeholder={isNew ? 'Random' : ''}
          bind:value={form.card.mac}
          error={errors['mac']}
        />
        {#if !isNew && options.has_link_state}{@render tick('isLinkUp', 'Connected')}{/if}
      {:else if choices && edit.do === 'move-disk'}
        {const pools = $derived(otherPools(edit.disk, choices))}
        {#if Object.keys(pools).length}
          <Select label="Move to" among={{ '': 'Choose…', ...pools }} bind:value={form.pool} />
        {:else}<p class="soft">There is no other pool. Add one under <a href="/site">Network and storage</a>.</p>{/if}
      {:else if edit.do === 'set-tpm'}
        {#if choices}
          <Select
            label="Storage"
            among={{ '': 'Beside the first disk', ...poolList(choices) }}
            bind:value={form.pool}
          />
          <details>
            <summary>Advanced</summary>
            {@render path(
              'Earlier state',
              'The file or volume of a removed TPM. The preview names it, if there is one.',
            )}
          </details>
        {:else}<p class="soft">Its state is kept, so that it can be added again.</p>{/if}
      {:else if edit.do === 'set-drive'}
        {#if buses.length}<Select label="Bus" among={buses} bind:value={form.bus} />{/if}
        {#if options.has_boot_order}
          <Input
            label="Boot order"
            about="The VM boots from the drive with the lowest number."
            placeholder="None"
            bind:value={form.bootOrder}
            error={errors['bootOrder']}
          />
        {/if}
        {#if !isCd}
          {@render tick('discard', 'Discard: the guest gives free space back')}
          <p class="footnote">To enlarge the disk, enter its new size under Hardware, above.</p>
        {/if}
      {:else if edit.do === 'eject'}
        {@render tick('isForced', 'Open the tray even if the guest has locked it')}
      {:else if edit.do === 'remove-drive' && !isCd}
        {@render tick('deletes', 'Also delete its data')}
      {:else}<p class="soft">{isCd ? 'An ISO in the drive is kept.' : 'The guest loses this connection.'}</p>{/if}
    </Card>
    {#snippet preview()}
      <VmChange
        {request}
        {verb}
        {close}
        bind:isRunning
        idle={isWrong ? 'Correct the marked fields.' : isLoading ? '' : idleText(edit, form)}
      />
    {/snippet}
  </FormWithPreview>
</div>

<style>
  .device-editor:focus-visible {
    outline: none;
  }
</style>
