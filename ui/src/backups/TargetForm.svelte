<script lang="ts">
  import { untrack } from 'svelte';

  import Form from '../admin/Form.svelte';
  import Options from '../admin/Options.svelte';
  import { changes } from '../api/backups';
  import { download } from '../download';
  import HostFile from '../forms/HostFile.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import {
    ADDRESSES,
    LOG_INS,
    newPassword,
    TARGET_KINDS,
    targetErrors,
    targetForm,
    targetOptions,
  } from '../model/backupForms';
  import type { Target } from '../model/backups';
  import { confirmForm } from './change';

  /** Adds a target, or edits `old`. `host` is the one whose folders are listed. */
  type Props = { old: Target | undefined; taken: readonly string[]; host: string; close: () => void };
  let { old, taken, host, close }: Props = $props();
  const KEPT = 'Stored. Leave empty to keep it';
  const form = $state(untrack(() => targetForm(old)));
  const name = $derived(form.name.trim());
  let generated = $state('');

  function generate(): void {
    [generated, form.isPasswordKept] = [newPassword(), false];
    form.password = generated;
  }

  function submit(): Promise<void> {
    const verb = old ? 'Save' : 'Add';
    const wording = { title: `${verb} backup target ${name}`, verb, done: `${name} was saved.`, onaccepted: close };
    return confirmForm(wording, changes.putTarget(name, targetOptions(form, old), old?.etag));
  }
</script>

<Form
  title={old ? `Edit ${old.name}` : 'New backup target'}
  verb={old ? 'Save…' : 'Add…'}
  errors={targetErrors(form, old, taken)}
  {submit}
  cancel={close}
>
  {#snippet children(errors)}
    {#if !old}
      <Input label="Name" bind:value={form.name} error={errors['name']} />
      <Options label="Type" bind:value={form.kind} among={['folder', 'sftp', 's3', 'rest']} texts={TARGET_KINDS} />
      {#if form.kind === 'folder'}
        <HostFile
          label="Path"
          about="An empty or new folder gets a new repository. An existing restic repository is opened."
          kinds={['folder']}
          isHostFixed
          {host}
          bind:path={form.folder}
          error={errors['repository']}
        />
      {:else}
        <Input
          label="Address"
          bind:value={form.address}
          placeholder={ADDRESSES[form.kind]}
          error={errors['repository']}
        />
      {/if}
    {/if}
    {#each Object.entries(LOG_INS[form.kind] ?? {}) as [variable, label] (variable)}
      <Input
        {label}
        type="password"
        placeholder={old ? KEPT : ''}
        error={variable === 'password' ? errors['logIn'] : undefined}
        bind:value={() => form.variables[variable] ?? '', (value) => (form.variables[variable] = value)}
      />
    {/each}
    <Row
      label="Password"
      about={old
        ? 'One that the repository accepts. Saving does not change it there.'
        : 'Encrypts the backups. It is not shown again.'}
      error={errors['password']}
    >
      {#snippet children(id, aria)}
        <input
          {id}
          {...aria}
          type="password"
          autocomplete="new-password"
          placeholder={old ? KEPT : ''}
          bind:value={form.password}
        />
        {#if !old}<button type="button" onclick={generate}>Generate</button>{/if}
      {/snippet}
    </Row>
    {#if generated && generated === form.password}
      <div class="indented actions">
        <code>{generated}</code>
        <button type="button" onclick={() => download(`${name || 'backup'}.password`, 'text/plain', `${generated}\n`)}>
          Save as file
        </button>
      </div>
    {/if}
    {#if form.password}
      <label class="tick indented">
        <input type="checkbox" bind:checked={form.isPasswordKept} aria-invalid={!!errors['kept']} />
        I have stored this password outside the cluster
      </label>
      {#if errors['kept']}<p class="red indented" role="alert">{errors['kept']}</p>{/if}
    {/if}
    <details>
      <summary>Advanced</summary>
      <Input label="Backups at once" placeholder="Default" bind:value={form.parallel} error={errors['parallel']} />
      <label class="tick indented">
        <input type="checkbox" bind:checked={form.appendOnly} /> Append-only: Hafen removes no backups
      </label>
      {#if form.kind === 'folder'}
        <label class="tick indented">
          <input type="checkbox" bind:checked={form.mountCheck} /> Refuse the folder while no share is mounted there
        </label>
      {/if}
    </details>
  {/snippet}
</Form>

<style>
  code {
    overflow-wrap: anywhere;
    user-select: all;
  }
</style>
