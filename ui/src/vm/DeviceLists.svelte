<script lang="ts">
  import { actions as dialogs } from '../actions.svelte';
  import { devicesOf } from '../api/vm';
  import { asked } from '../asked.svelte';
  import { actionFor } from '../model/action';
  import {
    cardName,
    driveName,
    driveText,
    hasPending,
    listOf,
    pendingText,
    type DeviceEdit,
    type Devices,
  } from '../model/devices';
  import { sizeText } from '../model/sizes';
  import type { Machine, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { tasks } from '../tasks.svelte';
  import DeviceEditor from './DeviceEditor.svelte';
  import { configurationVersion } from './facts.svelte';

  /** A VM's disks, network cards, CD drives and TPM. The form of an edit opens below its list. */
  type Props = { view: View; name: string; vm: Machine; offersRestart: boolean; isShown: boolean };
  let { view, name, vm, offersRestart, isShown = $bindable() }: Props = $props();
  const loading = asked(
    () => [configurationVersion(view), vm.state, vm.hosts, vm.since_ms, tasks.about(name).length],
    () => devicesOf(name),
  );
  /** The last answer outlasts a failed refresh, so that an open form keeps its input. */
  let devices = $state.raw<Devices>();
  $effect(() => {
    if (loading.value) devices = loading.value;
  });
  $effect(() => {
    isShown = !!devices;
    return () => (isShown = false);
  });
  let edit = $state.raw<DeviceEdit | null>(null);
</script>

{#snippet add(text: string, what: DeviceEdit)}
  <button class="quiet" onclick={() => (edit = what)}><Icon name="plus" />{text}</button>
{/snippet}

{#snippet act(verb: string, device: string, what: DeviceEdit)}
  <button aria-label="{verb} {device}" onclick={() => (edit = what)}>{verb}</button>
{/snippet}

{#snippet waits(pending: string | null | undefined)}
  {#if pending}<State tone="warning" text={pendingText(pending)} />{/if}
{/snippet}

{#snippet head(columns: string[])}
  <thead>
    <tr>
      {#each columns as column (column)}<th>{column}</th>{/each}
      <th><span class="visually-hidden">Actions</span></th>
    </tr>
  </thead>
{/snippet}

{#snippet editor(list: string)}
  {#if edit && devices && listOf(edit) === list}
    {#key edit}<DeviceEditor {view} vm={name} {edit} {devices} close={() => (edit = null)} />{/key}
  {/if}
{/snippet}

<Waiting on={loading} what="devices" />
{#if devices}
  {const { disks, cards, cds, options } = $derived(devices)}
  {#if offersRestart && hasPending(devices)}
    <div class="notice tone-warning actions">
      <p><b>Restart needed.</b> {name} gets the marked changes at its next start. A reboot is not enough.</p>
      <button onclick={() => dialogs.open(actionFor({ change: 'restart', resource: name }))}>Restart…</button>
    </div>
  {/if}
  <Card title="Disks">
    {#snippet actions()}
      {@render add('Add disk', { do: 'add-disk' })}
      {@render add('Import disk', { do: 'import-disk' })}
    {/snippet}
    {#if disks.length}
      <table class="data stacked">
        {@render head(['Disk', 'Size', 'Storage', 'Settings'])}
        <tbody>
          {#each disks as drive, at (at)}
            {const device = $derived(driveName('disk', drive))}
            <tr>
              <th scope="row">{drive.name}</th>
              <td>{drive.size_mib == null ? 'Unknown' : sizeText(drive.size_mib)}</td>
              <td class="wraps">{drive.pool ? `Pool ${drive.pool}` : 'No pool'}<small>{drive.source}</small></td>
              <td class="wraps">{driveText('disk', drive)} {@render waits(drive.pending)}</td>
              <td class="row-actions">
                {#if drive.pending !== 'remove'}{@render act('Edit', device, {
                    do: 'set-drive',
                    kind: 'disk',
                    drive,
                  })}{/if}
                {#if !drive.pending && !drive.read_only}{@render act('Move', device, {
                    do: 'move-disk',
                    disk: drive,
                  })}{/if}
                {@render act('Remove', device, { do: 'remove-drive', kind: 'disk', drive })}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else}<p class="soft">No disks</p>{/if}
  </Card>
  {@render editor('disk')}
  <Card title="Network cards">
    {#snippet actions()}{@render add('Add network card', { do: 'add-card' })}{/snippet}
    {#if cards.length}
      <table class="data stacked">
        {@render head(['Card', 'Bridge', 'MAC address', 'Settings'])}
        <tbody>
          {#each cards as card, at (at)}
            <tr>
              <th scope="row">{card.number ?? 'Old'}</th>
              <td>{card.bridge ?? 'Default'}{card.vlan ? `, VLAN ${card.vlan}` : ''}</td>
              <td>
                {#if card.mac}<code>{card.mac}</code>{:else}Chosen at each start{/if}
              </td>
              <td class="wraps">
                {card.model ?? 'Default model'}{card.link_up ? '' : ', link down'}
                {@render waits(card.pending)}
              </td>
              <td class="row-actions">
                {#if card.pending !== 'remove'}{@render act('Edit', cardName(card), { do: 'set-card', card })}{/if}
                {@render act('Remove', cardName(card), { do: 'remove-card', card })}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else}<p class="soft">No network cards</p>{/if}
  </Card>
  {@render editor('card')}
  <Card title="CD drives">
    {#snippet actions()}{@render add('Add CD drive', { do: 'add-cd' })}{/snippet}
    {#if cds.length}
      <table class="data stacked">
        {@render head(['Drive', 'CD', 'Settings'])}
        <tbody>
          {#each cds as drive, at (at)}
            {const device = $derived(driveName('cd', drive))}
            <tr>
              <th scope="row">{drive.name}</th>
              <td class="wraps">{drive.image ?? drive.source ?? 'Empty'}</td>
              <td class="wraps">{driveText('cd', drive)} {@render waits(drive.pending)}</td>
              <td class="row-actions">
                {#if drive.pending !== 'remove'}
                  {@render act('Insert', `a CD into ${drive.name}`, { do: 'insert', drive })}
                  {#if drive.source}{@render act('Eject', `the CD from ${drive.name}`, { do: 'eject', drive })}{/if}
                  {#if options.has_boot_order || options.cd_buses.length}
                    {@render act('Edit', device, { do: 'set-drive', kind: 'cd', drive })}
                  {/if}
                {/if}
                {@render act('Remove', device, { do: 'remove-drive', kind: 'cd', drive })}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else}<p class="soft">No CD drives</p>{/if}
  </Card>
  {@render editor('cd')}
  {#if options.takes_tpm || devices.has_tpm}
    {const hasTpm = $derived(devices.has_tpm)}
    <Card title="TPM">
      {#snippet actions()}
        {#if hasTpm}<button class="quiet" onclick={() => (edit = { do: 'set-tpm', hasTpm: false })}>Remove TPM</button>
        {:else}{@render add('Add TPM', { do: 'set-tpm', hasTpm: true })}{/if}
      {/snippet}
      <p class="soft">{hasTpm ? `${name} has a TPM.` : 'No TPM. Windows 11 and BitLocker need one.'}</p>
    </Card>
    {@render editor('tpm')}
  {/if}
{/if}

<style>
  .notice > p {
    flex: 1 1 260px;
  }
</style>
