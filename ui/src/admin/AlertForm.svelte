<script lang="ts">
  import { untrack } from 'svelte';

  import { alerts } from '../api/admin';
  import Choice from '../forms/Choice.svelte';
  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import { formOf, hasPassword, KINDS, settingsOf, targetErrors, type Target } from '../model/alerts';
  import type { Schemas } from '../model/types';
  import Icon from '../parts/Icon.svelte';
  import Form from './Form.svelte';
  import Options from './Options.svelte';
  import { reviewForm } from './reviewed';

  /** Adds a target, or edits `old`. */
  let { old, taken, close }: { old: Target | undefined; taken: readonly string[]; close: () => void } = $props();
  const KEPT = 'Stored. Leave empty to keep it';
  const TLS = { starttls: 'STARTTLS (port 587)', tls: 'TLS (port 465)', none: 'None (port 25)' };
  const form = $state(untrack(() => formOf(old)));
  let isTested = $state(true);

  function submit(): Promise<void> {
    const settings = settingsOf(form);
    const change: Schemas['AlertChange'] = old
      ? { do: 'edit', name: old.name, revision: old.revision, settings }
      : { do: 'add', name: form.name.trim() || null, settings };
    const note = isTested
      ? 'A test message is sent first. Nothing is saved if it fails.'
      : 'No test message is sent, so a wrong setting shows only when an alert fails.';
    return reviewForm({
      title: old ? `Save ${old.name}` : 'Add alert target',
      verb: old ? 'Save' : 'Add',
      preview: () => alerts.preview(change).then(({ lines, seen }) => ({ lines: [...lines, note], seen })),
      async run(seen) {
        const test = isTested ? await alerts.tryOut(change, seen) : undefined;
        if (test?.error)
          throw new Error(`The test from ${test.host} failed, so nothing was saved.\nCause: ${test.error}`);
        await alerts.apply(change, seen);
        return test ? `The target accepted a test message from ${test.host}, and was saved.` : 'The target was saved.';
      },
      onaccepted: close,
    });
  }
</script>

<Form
  title={old ? `Edit ${old.name}` : 'New alert target'}
  verb={old ? 'Save…' : 'Add…'}
  errors={targetErrors(form, old, taken)}
  {submit}
  cancel={close}
>
  {#snippet children(errors)}
    {#if !old}
      <Options label="Type" bind:value={form.kind} among={['mail', 'webhook', 'command']} texts={KINDS} />
      <Input label="Name" hint="optional" bind:value={form.name} placeholder={form.kind} error={errors['name']} />
    {/if}
    {#if form.kind === 'mail'}
      <Input label="Recipients" bind:value={form.to} about="Separate addresses with commas." error={errors['to']} />
      <Input label="Sender" hint="optional" bind:value={form.from} placeholder="hafen@HOST" error={errors['from']} />
      <Row label="Send through">
        {#snippet children(id)}
          <Choice
            {id}
            value={form.via}
            among={{ smtp: 'An SMTP server', sendmail: "The hosts' sendmail" }}
            choose={(via) => (form.via = via === 'smtp' ? 'smtp' : 'sendmail')}
          />
        {/snippet}
      </Row>
      {#if form.via === 'sendmail'}
        <Input
          label="Path of sendmail"
          hint="optional"
          bind:value={form.sendmail}
          placeholder="/usr/sbin/sendmail"
          error={errors['sendmail']}
        />
      {:else}
        <Input label="Server" bind:value={form.server} placeholder="HOST or HOST:PORT" error={errors['server']} />
        <Row label="Encryption" error={errors['tls']}>
          {#snippet children(id, aria)}
            <Choice {id} {aria} value={form.tls} among={TLS} choose={(tls) => (form.tls = tls)} />
          {/snippet}
        </Row>
        <Input label="User" hint="optional" bind:value={form.user} error={errors['user']} />
        {#if form.user.trim()}
          <Input
            label="Password"
            type="password"
            bind:value={form.password}
            placeholder={hasPassword(old) ? KEPT : ''}
            error={errors['password']}
          />
        {/if}
      {/if}
    {:else if form.kind === 'webhook'}
      <Input
        label="URL"
        bind:value={form.url}
        placeholder={old ? KEPT : 'https://HOST/PATH'}
        about="Gets each alert as a JSON POST. The URL is stored as a secret, and is not shown again."
        error={errors['url']}
      />
      {#each form.headers as header, at (header)}
        <Row label="Header {at + 1}" error={errors[`header${at}`]}>
          {#snippet children(id, aria)}
            <input {id} {...aria} bind:value={header.name} placeholder="Name" spellcheck="false" />
            <input
              type="password"
              autocomplete="new-password"
              aria-label="Value of header {at + 1}"
              bind:value={header.value}
              placeholder={header.stored === header.name ? KEPT : 'Value'}
            />
            <button
              type="button"
              class="quiet"
              aria-label="Remove header {at + 1}"
              onclick={() => form.headers.splice(at, 1)}
            >
              <Icon name="x" />
            </button>
          {/snippet}
        </Row>
      {/each}
      <div class="indented">
        <button type="button" onclick={() => form.headers.push({ name: '', value: '' })}>
          <Icon name="plus" />Add header
        </button>
      </div>
    {:else}
      <Input
        label="Program"
        bind:value={form.path}
        placeholder="/usr/local/bin/page-oncall"
        about="Must exist on every host. Runs as the user hacluster, with the alert as JSON on standard input."
        error={errors['path']}
      />
    {/if}
    {#if form.kind === 'webhook' || (form.kind === 'mail' && form.via === 'smtp')}
      <Input
        label="CA file"
        hint="optional"
        bind:value={form.caFile}
        about="The certificate of a private authority. The file must exist on every host."
        error={errors['caFile']}
      />
    {/if}
    <label class="tick indented">
      <input type="checkbox" bind:checked={isTested} />Send a test message before saving
    </label>
  {/snippet}
</Form>
