<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { memory } from '../model/format';
  import { blankVm, creationOf, EXISTING, FOLDER, newDisk, newVmErrors, placeOf, type NewVm } from '../model/hardware';
  import { toImport, toResource } from '../model/route';
  import { limitsOf } from '../model/sizes';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import FormWithPreview from '../vm/FormWithPreview.svelte';

  const KEPT = 'hafen-new-vm';
  /** The input survives a reload and a visit to another page. */
  const form = $state({ ...blankVm(), ...(JSON.parse(sessionStorage.getItem(KEPT) ?? '{}') as Partial<NewVm>) });
  $effect(() => sessionStorage.setItem(KEPT, JSON.stringify(form)));
  let isRunning = $state(false);

  const loading = asked(() => true, api.supplies);
  const supplies = $derived(loading.value);
  const places = $derived({
    ...Object.fromEntries(
      (supplies?.pools ?? []).map(({ name, free_mib: free }) => [
        name,
        `Pool ${name}${free == null ? '' : ` (${memory(free)} free)`}`,
      ]),
    ),
    [FOLDER]: 'Shared folder',
    [EXISTING]: 'Existing file or device',
  });
  const hosts = $derived({
    '': 'Automatic',
    ...Object.fromEntries(
      Object.entries(cluster.view?.hosts ?? {}).flatMap(([name, { state }]) =>
        state === 'online' ? [[name, name]] : [],
      ),
    ),
  });
  /** The bridges of the site file, or else those that all hosts have. */
  const site = asked(() => (supplies?.bridges.length === 0 ? true : null), api.site);
  const offered = $derived.by(() => {
    const [first = [], ...others] =
      site.value?.hosts.map((host) => host.interfaces.flatMap((one) => (one.kind === 'bridge' ? one.name : []))) ?? [];
    return site.value ? first.filter((name) => others.every((all) => all.includes(name))) : (supplies?.bridges ?? []);
  });
  const bridges = $derived(form.bridges ?? offered.slice(0, 1));
  const setBridge = (at: number, bridge: string) => (form.bridges = bridges.with(at, bridge));

  const errors = $derived<Record<string, string>>(
    supplies && !isRunning ? newVmErrors(form, supplies, limitsOf(cluster.view, supplies), cluster.view) : {},
  );
  const missing = $derived(
    Object.keys(errors).length ? 'Correct the marked fields.' : form.name.trim() ? '' : 'Enter a name.',
  );
</script>

{#snippet text(
  key: 'name' | 'memory' | 'most' | 'cpus' | 'priority' | 'folder' | 'iso' | 'kernel' | 'initrd',
  label: string,
  about = '',
  placeholder = '',
)}
  <Input {label} {about} {placeholder} error={errors[key] ?? ''} bind:value={form[key]} />
{/snippet}

{#snippet remove(what: string, onclick: () => void)}
  <button class="quiet" aria-label="Remove {what}" {onclick}><Icon name="x" /></button>
{/snippet}

<Page title="New VM">
  {#snippet actions()}<a class="button" href={toImport()}>Import existing VMs…</a>{/snippet}
  <Waiting on={loading} what="pools and bridges" />
  {#if supplies}
    <FormWithPreview isLocked={isRunning}>
      <Card title="General">
        {@render text('name', 'Name')}
        {#if !form.isStopped}
          <Row label="Host" about="Applies only to the first start.">
            {#snippet children(id)}
              <Choice {id} value={form.host} among={hosts} choose={(host) => (form.host = host)} />
            {/snippet}
          </Row>
        {/if}
        {@render text('memory', 'Memory', 'Such as 512M or 4G.')}
        {@render text('cpus', 'vCPUs')}
        {@render text('iso', 'ISO image', 'The path of an image to install from, on all hosts.', 'None')}
        <label class="tick"><input type="checkbox" bind:checked={form.isStopped} /> Do not start the VM yet</label>
      </Card>
      <Card title="Disks">
        {#snippet actions()}
          <button class="quiet" onclick={() => form.disks.push(newDisk())}><Icon name="plus" />Add disk</button>
        {/snippet}
        {#each form.disks as disk, at (disk)}
          <Row label="Disk {at + 1}" error={errors[`disk ${at}`]}>
            {#snippet children(id, aria)}
              {#if placeOf(disk, supplies) === EXISTING}
                <input {id} bind:value={disk.path} placeholder="/dev/vg/volume" spellcheck="false" {...aria} />
              {:else}<input {id} class="short" bind:value={disk.size} {...aria} />{/if}
              <Choice
                label="Storage of disk {at + 1}"
                value={placeOf(disk, supplies)}
                among={places}
                choose={(place) => (disk.place = place)}
              />
              {@render remove(`disk ${at + 1}`, () => form.disks.splice(at, 1))}
            {/snippet}
          </Row>
        {:else}<p class="soft">No disks</p>{/each}
        {#if form.disks.some((disk) => placeOf(disk, supplies) === FOLDER)}
          {@render text('folder', 'Shared folder', 'All hosts must have it under this path.', supplies.folder ?? '')}
        {/if}
      </Card>
      <Card title="Network">
        {#snippet actions()}
          <button class="quiet" onclick={() => (form.bridges = [...bridges, offered[0] ?? ''])}>
            <Icon name="plus" />Add network card
          </button>
        {/snippet}
        {#each bridges as bridge, at (at)}
          <Row label="Network card {at + 1}">
            {#snippet children(id)}
              {#if offered.length}<Choice {id} value={bridge} among={offered} choose={(one) => setBridge(at, one)} />
              {:else}<input {id} placeholder="Bridge" bind:value={() => bridge, (one) => setBridge(at, one)} />{/if}
              {@render remove(`network card ${at + 1}`, () => (form.bridges = bridges.toSpliced(at, 1)))}
            {/snippet}
          </Row>
        {:else}<p class="soft">{site.isWaiting ? 'Loading bridges…' : 'No network cards'}</p>{/each}
      </Card>
      <Card title="Advanced">
        {@render text('most', 'Maximum memory', 'The memory can grow up to this while the VM runs.', 'Same as memory')}
        {@render text('priority', 'Start priority', 'VMs with a higher priority start first.', '0')}
        {@render text('kernel', 'Kernel', 'Boots this kernel directly. On Xen, the VM is then paravirtual.', 'None')}
        {#if form.kernel.trim() || form.initrd || form.append}
          {@render text('initrd', 'Initrd')}
          <Input label="Command line" bind:value={form.append} />
        {/if}
      </Card>
      {#snippet preview()}
        <VmChange
          request={missing || site.isWaiting ? null : creationOf(form, supplies, bridges)}
          idle={missing}
          verb="Create"
          bind:isRunning
          done={() => sessionStorage.removeItem(KEPT)}
          next={toResource(form.name.trim())}
        />
      {/snippet}
    </FormWithPreview>
  {/if}
</Page>
