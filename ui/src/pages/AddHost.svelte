<script lang="ts">
  import { untrack } from 'svelte';

  import { hostApi } from '../api/host';
  import { messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { rebalance } from '../hostActions';
  import { ApiError } from '../http';
  import { clock } from '../model/format';
  import { hostState } from '../model/marks';
  import { toHost } from '../model/route';
  import { toneOf } from '../model/tone';
  import type { Schemas, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Loading from '../parts/Loading.svelte';
  import Page from '../parts/Page.svelte';
  import Problem from '../parts/Problem.svelte';
  import State from '../parts/State.svelte';

  let { view }: { view: View } = $props();
  const atFirst = untrack(() => Object.keys(view.hosts));
  /** The token is a secret. It is kept only while this page is open. */
  let token = $state.raw<(Schemas['JoinToken'] & { known: string[] }) | null>(null);
  let isCreating = $state(false);
  let error = $state('');
  let note = $state('');
  let box = $state<HTMLElement>();

  const arrived = $derived(Object.entries(view.hosts).filter(([name]) => !atFirst.includes(name)));
  const isUsed = $derived(
    !!token && arrived.some(([name, host]) => !token?.known.includes(name) && host.state === 'online'),
  );
  const isExpired = $derived(!!token && cluster.now > token.expires_ms);

  async function create(): Promise<void> {
    isCreating = true;
    error = note = '';
    try {
      token = { ...(await hostApi.joinToken()), known: Object.keys(view.hosts) };
    } catch (failed) {
      error =
        failed instanceof ApiError && failed.status === 403
          ? 'Only an administrator can add a host.'
          : messageOf(failed);
    } finally {
      isCreating = false;
    }
  }

  async function copy(command: string): Promise<void> {
    try {
      await navigator.clipboard.writeText(command);
      note = 'Copied.';
    } catch {
      if (box) getSelection()?.selectAllChildren(box);
      note = 'Press Ctrl C to copy the selected command.';
    }
  }
</script>

<div class="steps">
  <Page title="Add host">
    {#snippet facts()}<span>Joins a new host to the cluster {view.about.cluster}. No VM is interrupted.</span>{/snippet}
    <Card title="1. Prepare the new host">
      <p>
        Install the same release of Hafen as on the other hosts, and connect the new host to the cluster's networks.
        <a href="/manual/tasks/hosts.html" target="_blank">The manual has the details</a>.
      </p>
    </Card>
    <Card title="2. Run the join command">
      <div class="stack">
        {#if token && !isUsed && !isExpired}
          {const command = $derived(token.command)}
          <p>Run this command as root on the new host.</p>
          <pre bind:this={box}>{command}</pre>
          <div class="actions">
            <button class="main" onclick={() => copy(command)}>Copy command</button>
            <span role="status">{note}</span>
          </div>
          <p class="notice tone-warning">
            The command contains a secret token, which gives one host the keys of the cluster. It is shown only here,
            and is valid until
            {clock(token.expires_ms, cluster.now)}.
          </p>
        {:else}
          <p>
            {#if isUsed}A token admits one host. Create another to add the next host.
            {:else if isExpired}The token has expired.
            {:else}The command contains a token that admits one host within an hour. Only an administrator can create
              one.{/if}
          </p>
          <div class="actions">
            <button class={{ main: !isUsed }} disabled={isCreating} onclick={create}>
              <Icon name="key" />Create join command
            </button>
          </div>
          {#if isCreating}<Loading text="Creating the token…" />{/if}
        {/if}
        {#if error}<Problem {error} />{/if}
      </div>
    </Card>
    <Card title="3. Check the new host" tone={arrived.some(([, host]) => host.state === 'online') ? 'good' : 'neutral'}>
      <div class="stack" aria-live="polite">
        {#each arrived as [name, host] (name)}
          <div class="actions">
            <a href={toHost(name)}><b>{name}</b></a>
            {#if host.state === 'offline'}<State tone="busy" text="added, and not connected yet" />
            {:else}<State tone={toneOf(host.condition)} text={hostState(host).word} />{/if}
          </div>
        {/each}
        {#if token && !isUsed && !isExpired}<Loading text="Waiting for the new host…" />
        {:else if !arrived.length}<p class="soft">The new host appears here when it joins.</p>{/if}
        {#if arrived.length}
          <p>A new host needs a fence device, and the same networks and storage as the others.</p>
          <div class="actions">
            <a class="button" href="/config/fencing">Set up fencing</a>
            <a class="button" href="/site">Network and storage</a>
            <a class="button" href="/checks">Run checks</a>
            <button onclick={rebalance}>Rebalance VMs…</button>
          </div>
        {/if}
      </div>
    </Card>
  </Page>
</div>

<style>
  .steps {
    max-width: 860px;
  }
  .stack {
    gap: var(--s3);
  }
  pre {
    padding: var(--s3);
    border-radius: var(--radius);
    background: var(--sunk);
    white-space: pre-wrap;
    word-break: break-all;
    user-select: all;
  }
</style>
