<script lang="ts">
  import { actions } from '../actions.svelte';
  import { api } from '../api';
  import { putVm, type VmDetails } from '../api/vm';
  import { asked, messageOf, type Asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Input from '../forms/Input.svelte';
  import { edited, previewLines, withSettings, type Edits } from '../model/hardware';
  import { toImport } from '../model/route';
  import { limitsOf, sizeText } from '../model/sizes';
  import type { Proposal, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Problem from '../parts/Problem.svelte';
  import State from '../parts/State.svelte';
  import { resizes } from './facts.svelte';

  type Props = {
    view: View;
    name: string;
    details: VmDetails;
    sizes: Asked<Record<string, number>>;
    isActive: boolean;
  };
  let { view, name, details, sizes, isActive }: Props = $props();
  const supplies = asked(() => true, api.supplies);
  let edits = $state<Edits>({});
  let failure = $state('');
  const isPlain = $derived(details.hypervisor === 'qemu');
  const { settings, errors, needsRestart } = $derived(
    edited(details, edits, sizes.value ?? {}, limitsOf(view, supplies.value)),
  );
  const canSave = $derived(Object.keys(settings).length > 0 && Object.keys(errors).length === 0);
  const size = (mib: number | null | undefined) => (mib == null ? '' : sizeText(mib));
  const [LIVE, RESTART] = ['Applies at once', 'Needs a restart'];

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const [wanted, { etag }, since] = [settings, details, view.about.version];
    const common = { title: `Change the hardware of ${name}`, verb: 'Apply', onaccepted: () => (edits = {}) };
    if (!isPlain || !needsRestart) {
      const preview = async () => previewLines(name, await putVm(name, etag, wanted, '?dry_run=true'));
      const run = async () => {
        const [vm, sinceMs] = [name, view.machines[name]?.since_ms];
        const { task, needs_restart: isPending } = await putVm(vm, etag, wanted);
        if (task && isPending) resizes.set(vm, { task: task.id, atMs: cluster.now, sinceMs });
        return task ? { task: task.id } : { message: `${name} already has these settings.` };
      };
      return actions.open({ ...common, kind: 'custom', preview, run });
    }
    failure = '';
    try {
      const text = withSettings((await api.explain(name)).definition, wanted);
      const proposals: Proposal[] = [{ change: 'configure', text, replaces: [name] }];
      actions.open({ ...common, kind: 'proposals', proposals, since });
    } catch (error) {
      failure = messageOf(error);
    }
  }
</script>

{#snippet field(key: string, label: string, now: string, effect: string, about: string)}
  <Input
    {label}
    {about}
    hint={isActive ? effect : ''}
    error={errors[key] ?? ''}
    bind:value={() => edits[key] ?? now, (text) => (edits[key] = text)}
  />
{/snippet}

<Card title="Hardware">
  <form onsubmit={save}>
    <div class="fields">
      {#if isPlain}
        {@render field('memory', 'Memory', size(details.memory_mib), RESTART, 'Such as 512M or 4G.')}
      {:else if details.has_definition}
        {@render field(
          'memory',
          'Memory',
          size(details.memory_mib),
          'Applies at once, up to the maximum',
          'Such as 512M or 4G. More than the maximum also raises that.',
        )}
        {@render field(
          'most',
          'Maximum memory',
          size(details.max_memory_mib),
          RESTART,
          'The memory can grow up to this while the VM runs.',
        )}
      {/if}
      {#if isPlain || details.has_definition}{@render field('cpus', 'vCPUs', String(details.cpus), RESTART, '')}{/if}
      {#each details.has_definition ? details.disks : [] as disk (disk.name)}
        {@render field(
          `disk ${disk.name}`,
          `Disk ${disk.name}`,
          size(sizes.value?.[disk.name]),
          LIVE,
          `${disk.pool ? `In the pool ${disk.pool}` : disk.path}. A disk can only grow.`,
        )}
      {/each}
      {@render field(
        'priority',
        'Start priority',
        String(details.priority),
        LIVE,
        'VMs with a higher priority start first, and keep running when memory is short.',
      )}
    </div>
    {#if !isPlain && !details.has_definition}
      <p class="notice">
        The cluster does not keep the definition of {name}. <a href={toImport(name)}>Import {name}</a> to change its memory,
        vCPUs and disks here.
      </p>
    {/if}
    {#if failure}<Problem error={failure} />{/if}
    <div class="actions">
      <button class="main" disabled={!canSave}>Save…</button>
      <button type="button" disabled={Object.keys(edits).length === 0} onclick={() => (edits = {})}>Discard</button>
      <span role="status">
        {#if needsRestart && isActive}
          <State tone="warning" text={isPlain ? `Restarts ${name}` : `Takes effect when ${name} is restarted`} />
        {/if}
      </span>
    </div>
  </form>
</Card>

<style>
  form {
    display: grid;
    gap: var(--s3);
  }
  .fields {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(100%, 460px), 1fr));
    gap: 0 var(--s6);
  }
</style>
