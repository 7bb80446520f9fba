<script lang="ts">
  import { api } from '../api';
  import { tokens } from '../api/admin';
  import { asked } from '../asked.svelte';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import { LIFETIMES, ROLES, specOf, tokenErrors, type TokenForm } from '../model/access';
  import type { Schemas } from '../model/types';
  import Waiting from '../parts/Waiting.svelte';
  import Checklist from './Checklist.svelte';
  import Form from './Form.svelte';
  import Options from './Options.svelte';
  import { reviewForm } from './reviewed';

  type Props = { taken: readonly string[]; created: (token: Schemas['TokenSecret']) => void; close: () => void };
  let { taken, created, close }: Props = $props();
  const form = $state<TokenForm>({ name: '', role: 'viewer', expires: '90d', prefix: '', pools: [], bridges: [] });
  const supplies = asked(() => form.role === 'creator' || null, api.supplies);

  function submit(): Promise<void> {
    const spec = specOf(form);
    return reviewForm({
      title: `Create token ${spec.name}`,
      verb: 'Create',
      preview: () => tokens.preview(spec),
      async run(seen) {
        created(await tokens.create(spec, seen));
        return `${spec.name} was created. Close this dialog to copy its secret.`;
      },
      onaccepted: close,
    });
  }
</script>

<Form title="New API token" verb="Create…" errors={tokenErrors(form, taken)} {submit} cancel={close}>
  {#snippet children(errors)}
    <Input
      label="Name"
      bind:value={form.name}
      about="The history shows its changes under this name."
      error={errors['name']}
    />
    <Options
      label="Role"
      bind:value={form.role}
      among={['viewer', 'operator', 'creator', 'administrator']}
      texts={ROLES}
    />
    {#if form.role === 'creator'}
      <Input
        label="VM name prefix"
        hint="optional"
        bind:value={form.prefix}
        placeholder="{form.name.trim() || 'NAME'}-"
        about="The token manages only VMs whose names begin with this."
        error={errors['prefix']}
      />
      <Waiting on={supplies} what="pools and bridges" />
      {#if supplies.value}
        <Checklist
          label="Pools"
          bind:chosen={form.pools}
          among={supplies.value.pools.map(({ name }) => name)}
          none="No pools. Add one under Network and storage."
          error={errors['pools']}
        />
        <Checklist label="Bridges" bind:chosen={form.bridges} among={supplies.value.bridges} none="No bridges" />
      {/if}
    {/if}
    <Row label="Expires after">
      {#snippet children(id)}
        <Choice {id} value={form.expires} among={LIFETIMES} choose={(expires) => (form.expires = expires)} />
      {/snippet}
    </Row>
  {/snippet}
</Form>
