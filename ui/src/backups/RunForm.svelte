<script lang="ts">
  import { untrack } from 'svelte';

  import Checklist from '../admin/Checklist.svelte';
  import Form from '../admin/Form.svelte';
  import { changes } from '../api/backups';
  import Select from '../forms/Select.svelte';
  import type { Target } from '../model/backups';
  import { errorsOf } from '../model/fields';
  import { names } from '../model/format';
  import type { View } from '../model/types';
  import { confirmForm } from './change';

  /** Backs VMs up now. Without `vms`, the user chooses them. */
  type Props = { view: View; targets: readonly Target[]; target: string; vms: string[]; close: () => void };
  let { view, targets, target, vms, close }: Props = $props();
  const form = $state(untrack(() => ({ target, vms, all: !vms.length, full: false })));

  function submit(): Promise<void> {
    const title = `Back up ${form.all ? 'all VMs' : names(form.vms, 3)}`;
    const spec = { ...form, vms: form.all ? [] : [...form.vms] };
    return confirmForm({ title, verb: 'Back up', onaccepted: close }, changes.run(spec));
  }
</script>

<Form
  title="Back up {vms.length ? names(vms) : 'now'}"
  verb="Back up…"
  errors={errorsOf({ vms: !form.all && !form.vms.length && 'Choose a VM.' })}
  {submit}
  cancel={close}
>
  {#snippet children(errors)}
    <Select label="Target" among={targets.map(({ name }) => name)} bind:value={form.target} />
    {#if !vms.length}
      <label class="tick indented"><input type="checkbox" bind:checked={form.all} /> All VMs</label>
      {#if !form.all}
        <Checklist
          label="VMs"
          bind:chosen={form.vms}
          among={Object.keys(view.machines)}
          none="No VMs"
          error={errors['vms']}
        />
      {/if}
    {/if}
    <label class="tick indented"><input type="checkbox" bind:checked={form.full} /> Read unchanged blocks too</label>
  {/snippet}
</Form>
