<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import { memory } from '../model/format';
  import { toImport, toResource } from '../model/route';
  import type { VmRequest } from '../model/types';
  import Icon from '../parts/Icon.svelte';

  /** The location of a disk is a pool's name or one of these. No pool can have such a name. */
  const [FOLDER, EXISTING] = ['/', '//'];
  const supplies = asked(() => true, api.supplies);
  const pools = $derived(supplies.value?.pools ?? []);
  const places = $derived({
    ...Object.fromEntries(
      pools.map((pool) => [
        pool.name,
        `new, in ${pool.name}${pool.free_mib == null ? '' : ` (${memory(pool.free_mib)} free)`}`,
      ]),
    ),
    [FOLDER]: 'new, in a shared folder',
    [EXISTING]: 'a file or device that exists',
  });
  const KEPT = 'hafen-new-machine';
  const BLANK = {
    name: '',
    memory: '2G',
    most: '',
    cpus: '2',
    iso: '',
    priority: '',
    folder: '',
    kernel: '',
    initrd: '',
    append: '',
    disks: [{ place: '', size: '20G', path: '' }],
    bridges: null as string | null,
    isStopped: false,
  };
  /** The input survives a reload and a visit to another page. */
  const form = $state({ ...BLANK, ...(JSON.parse(sessionStorage.getItem(KEPT) ?? '{}') as Partial<typeof BLANK>) });
  $effect(() => sessionStorage.setItem(KEPT, JSON.stringify(form)));
  const { disks } = $derived(form);
  /** The bridges of the site file, or else those that all hosts have. */
  const site = asked(() => (supplies.value?.bridges.length === 0 ? true : null), api.site);
  const offered = $derived.by(() => {
    const [first = [], ...others] =
      site.value?.hosts.map((host) => host.interfaces.flatMap((one) => (one.kind === 'bridge' ? one.name : []))) ?? [];
    return site.value
      ? first.filter((name) => others.every((all) => all.includes(name)))
      : (supplies.value?.bridges ?? []);
  });
  const bridges = $derived(form.bridges ?? offered[0] ?? '');
  const placeOf = (disk: { place: string }) => disk.place || (pools[0]?.name ?? FOLDER);
  const hasFolder = $derived(disks.some((disk) => placeOf(disk) === FOLDER));

  const lack = $derived.by(() => {
    if (!form.name.trim()) return 'Give it a name.';
    if (!/^\d+$/.test(form.cpus.trim()) || !/^(-?\d{1,7})?$/.test(form.priority.trim()))
      return 'CPUs and priority are whole numbers.';
    if (disks.some((disk) => placeOf(disk) === EXISTING && !disk.path.trim())) return 'Give the path of the disk.';
    return hasFolder && !form.folder.trim() && !supplies.value?.folder ? 'Name the shared folder for its disk.' : '';
  });
  const request = $derived.by((): VmRequest => {
    const given = (text: string) => text.trim() || null;
    const disk = (one: (typeof disks)[number]) =>
      placeOf(one) === EXISTING
        ? { path: one.path.trim() }
        : { size: one.size, pool: placeOf(one) === FOLDER ? null : placeOf(one) };
    return {
      change: 'create',
      name: form.name.trim(),
      memory: form.memory,
      max_memory: given(form.most),
      cpus: Number(form.cpus),
      disks: disks.map(disk),
      folder: hasFolder ? given(form.folder) : null,
      iso: given(form.iso),
      bridges: bridges.split(/[\s,]+/).filter(Boolean),
      kernel: given(form.kernel),
      initrd: given(form.initrd),
      append: given(form.append),
      priority: given(form.priority) ? Number(form.priority) : null,
      is_stopped: form.isStopped,
    };
  });
</script>

<div class="answer-head">
  <h1>New machine</h1>
  <p>Or <a href={toImport()}>import one that exists</a>.</p>
</div>
<div class="split editor narrow">
  <div>
    <Input label="Name" bind:value={form.name} />
    <Input label="Memory" bind:value={form.memory} about="Such as 512M or 4G." />
    <Input
      label="Maximum memory"
      bind:value={form.most}
      placeholder="the same"
      about="Its memory can grow up to this while it runs."
    />
    <Input label="CPUs" bind:value={form.cpus} />
    {#each disks as disk, at (disk)}
      <Row label="Disk {at + 1}">
        {#snippet children(id)}
          <Choice
            label="Place of disk {at + 1}"
            value={placeOf(disk)}
            among={places}
            choose={(place) => (disk.place = place)}
          />
          {#if placeOf(disk) === EXISTING}<input
              {id}
              bind:value={disk.path}
              placeholder="/dev/vg/volume"
              spellcheck="false"
            />
          {:else}<input {id} class="short" bind:value={disk.size} />{/if}
          <button class="quiet" aria-label="Remove disk {at + 1}" onclick={() => disks.splice(at, 1)}>
            <Icon name="x" />
          </button>
        {/snippet}
      </Row>
    {/each}
    <button class="quiet" onclick={() => disks.push({ place: '', size: '20G', path: '' })}>
      <Icon name="plus" />Add a disk
    </button>
    {#if hasFolder}
      <Input
        label="Shared folder"
        bind:value={form.folder}
        placeholder={supplies.value?.folder ?? ''}
        about="All hosts must have it under this path. Pools are made on the page Site."
      />
    {/if}
    <Input
      label="ISO"
      bind:value={form.iso}
      placeholder="none"
      about="The path of an image to install from, on all hosts."
    />
    <Input
      label="Bridges"
      bind:value={() => bridges, (text) => (form.bridges = text)}
      placeholder="no network"
      offers={offered}
      about="One network card for each, such as br0 dmz."
    />
    <Input
      label="Start priority"
      bind:value={form.priority}
      placeholder="0"
      about="Higher ones start first, and keep their place when room is short."
    />
    <label class="tick"><input type="checkbox" bind:checked={form.isStopped} /> Do not start it yet</label>
    <details>
      <summary>Boot a kernel directly <span>paravirtual on Xen</span></summary>
      <Input label="Kernel" bind:value={form.kernel} />
      <Input label="Initrd" bind:value={form.initrd} />
      <Input label="Command line" bind:value={form.append} />
    </details>
  </div>
  <VmChange
    request={lack || supplies.isWaiting || site.isWaiting ? null : request}
    idle={lack}
    verb="Create it"
    done={() => sessionStorage.removeItem(KEPT)}
    next={toResource(form.name.trim())}
  />
</div>
