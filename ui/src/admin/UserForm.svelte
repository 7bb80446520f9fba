<script lang="ts">
  import { untrack } from 'svelte';

  import { users } from '../api/admin';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import { accountErrors, ROLES, type Account } from '../model/access';
  import type { Schemas } from '../model/types';
  import Checklist from './Checklist.svelte';
  import Form from './Form.svelte';
  import Options from './Options.svelte';
  import { reviewForm } from './reviewed';

  /** Gives a role to `old`, or to a user or group that is not listed yet. */
  type Props = { old: Account | undefined; vms: readonly string[]; tags: readonly string[]; close: () => void };
  let { old, vms, tags, close }: Props = $props();
  const form = $state(
    untrack(() => ({
      name: old?.name ?? '',
      isGroup: old?.is_group ?? false,
      role: old?.role ?? ('viewer' as Schemas['ReadyRole']),
      isLimited: !!old?.operates.length,
      vms: old?.operates.filter((id) => !tags.includes(id)) ?? [],
      tags: old?.operates.filter((id) => tags.includes(id)) ?? [],
    })),
  );
  const isLimited = $derived(form.role === 'operator' && form.isLimited);

  function submit(): Promise<void> {
    const [name, role] = [form.name.trim(), form.role];
    const limits = isLimited ? { vms: [...form.vms], tags: [...form.tags] } : { vms: [], tags: [] };
    const change: Schemas['UsersChange'] = { do: 'grant', name, is_group: form.isGroup, role, ...limits };
    return reviewForm({
      title: `Set the role of ${name}`,
      verb: 'Save',
      preview: () => users.preview(change),
      run: (seen) => users.apply(change, seen).then(() => `${name} now has the role ${ROLES[role].name}.`),
      onaccepted: close,
    });
  }
</script>

<Form
  title={old ? `Role of ${old.name}` : 'New user or group'}
  verb="Save…"
  errors={accountErrors(form.name, form.isGroup, isLimited ? [...form.vms, ...form.tags] : null)}
  {submit}
  cancel={close}
>
  {#snippet children(errors)}
    {#if !old}
      <Input
        label="Name"
        bind:value={form.name}
        about="A user or group that exists on the hosts. To log in, a user must be in the group haclient."
        error={errors['name']}
      />
      <Row label="Type">
        {#snippet children(id)}
          <Choice
            {id}
            value={form.isGroup ? 'Group' : 'User'}
            among={['User', 'Group']}
            choose={(type) => (form.isGroup = type === 'Group')}
          />
        {/snippet}
      </Row>
    {/if}
    <Options label="Role" bind:value={form.role} among={['viewer', 'operator', 'administrator']} texts={ROLES} />
    {#if form.role === 'operator'}
      <label class="tick indented">
        <input type="checkbox" bind:checked={form.isLimited} />Limit to chosen VMs and tags
      </label>
    {/if}
    {#if isLimited}
      <Checklist label="VMs" bind:chosen={form.vms} among={vms} none="No VMs" error={errors['limits']} />
      <Checklist label="Tags" bind:chosen={form.tags} among={tags} none="No tags" />
    {/if}
  {/snippet}
</Form>
