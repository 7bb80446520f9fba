<script lang="ts">
  import Form from '../admin/Form.svelte';
  import { changes } from '../api/backups';
  import { choices as loadChoices } from '../api/images';
  import { asked } from '../asked.svelte';
  import Input from '../forms/Input.svelte';
  import Select from '../forms/Select.svelte';
  import { restoreAllErrors, restoreAllForm, restoreAllOptions } from '../model/backupForms';
  import { poolList } from '../model/choices';
  import Waiting from '../parts/Waiting.svelte';
  import { confirmForm } from './change';

  /** Restores each VM of a target that the cluster lacks. */
  let { target, close }: { target: string; close: () => void } = $props();
  const form = $state(restoreAllForm());
  const choices = asked(() => true, loadChoices);

  const submit = () =>
    confirmForm(
      { title: `Restore the missing VMs from ${target}`, verb: 'Restore', onaccepted: close },
      changes.restoreAll(target, restoreAllOptions(form), form.restrict),
    );
</script>

<Form title="Restore missing VMs" verb="Restore…" errors={restoreAllErrors(form)} {submit} cancel={close}>
  {#snippet children(errors)}
    <p class="soft">The VMs keep their addresses, so they must not run in another cluster.</p>
    <Input
      label="Cluster"
      hint="optional"
      about="Whose VMs to restore from a shared target. The preview names the other clusters."
      bind:value={form.cluster}
    />
    <Input
      label="Gone cluster"
      hint="for a backup of another cluster"
      about="Type its name to confirm that it no longer runs any VM."
      bind:value={form.goneCluster}
    />
    <Waiting on={choices} what="the pools" />
    {#if choices.value}
      <Select label="Storage" among={{ '': 'As in the backup', ...poolList(choices.value) }} bind:value={form.pool} />
    {/if}
    <Input
      label="Other pools"
      hint="optional"
      about="Such as san=nas. Either side can be the path of a folder."
      bind:value={form.pools}
      error={errors['pools']}
    />
    <Input
      label="Other bridges"
      hint="optional"
      about="Such as br0=lan, br1=dmz."
      bind:value={form.bridges}
      error={errors['bridges']}
    />
    <label class="tick indented"><input type="checkbox" bind:checked={form.starts} /> Start the VMs</label>
    <label class="tick indented"><input type="checkbox" bind:checked={form.isThin} /> Do not reserve the space</label>
    <label class="tick indented">
      <input type="checkbox" bind:checked={form.restrict} /> Keep each VM off the hosts that lack something
    </label>
    <label class="tick indented">
      <input type="checkbox" bind:checked={form.isTrusted} /> Trust the definitions: keep the host's files and devices
    </label>
  {/snippet}
</Form>
