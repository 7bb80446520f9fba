<script lang="ts">
  import { actions as dialogs } from '../actions.svelte';
  import TokenForm from '../admin/TokenForm.svelte';
  import { tokens } from '../api/admin';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { day, ROLES, tokenState, type Token } from '../model/access';
  import { clock, names } from '../model/format';
  import type { Schemas, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view }: { view: View } = $props();
  const found = asked(() => view.about.version, tokens.list);
  let isAdding = $state(false);
  /** The secret is only in this variable, so it is gone once the user leaves the page. */
  let created = $state.raw<Schemas['TokenSecret'] | null>(null);
  let copied = $state('');
  let secretField = $state<HTMLInputElement>();
  const isTls = location.protocol === 'https:';
  const example = `curl ${isTls ? '--cacert ca.pem ' : ''}-H 'Authorization: Bearer SECRET' ${location.origin}/api/v2/vms`;

  async function copy(secret: string): Promise<void> {
    secretField?.select();
    try {
      await navigator.clipboard.writeText(secret);
      copied = 'Copied';
    } catch {
      copied = 'The browser refused to copy. Press Ctrl C.';
    }
  }

  function revoke({ name, last_used_ms: used }: Token): void {
    const use = used ? [`${name} was last used at ${clock(used, cluster.now)}.`] : [];
    dialogs.open({
      kind: 'custom',
      title: `Revoke ${name}`,
      verb: 'Revoke',
      isDangerous: true,
      preview: async () => [`Programs that use ${name} lose access at once. This cannot be undone.`, ...use],
      run: () => tokens.revoke(name).then(() => ({ message: `${name} was revoked.` })),
      onaccepted() {
        if (created?.name === name) created = null;
        found.retry();
      },
    });
  }

  // The field gets the focus when the dialog above it has closed.
  $effect(() => void (dialogs.current || secretField?.focus()));
</script>

<Page title="API tokens">
  {#snippet facts()}Programs such as Ansible and Prometheus authenticate with a token. It works on every host.{/snippet}
  {#snippet actions()}
    <button disabled={found.isWaiting} onclick={found.retry}><Icon name="sync" />Refresh</button>
    {#if found.value?.may_change}
      <button class={{ main: !isAdding && !created }} disabled={!!created} onclick={() => (isAdding = true)}>
        <Icon name="plus" />Create token
      </button>
    {/if}
  {/snippet}
  <Unavailable on={found} what="API tokens" role="Viewer" />
  {#if created}
    {const { name, secret } = $derived(created)}
    <Card title="Secret of {name}" tone="good">
      <p><b>Copy the secret now.</b> It is not stored, and cannot be shown again.</p>
      <div class="actions secret">
        <input
          bind:this={secretField}
          readonly
          value={secret}
          aria-label="Secret"
          onfocus={() => secretField?.select()}
        />
        <button class="main" onclick={() => copy(secret)}>Copy</button>
        <button onclick={() => ((created = null), (copied = ''))}>Done</button>
        <span role="status">{copied}</span>
      </div>
      <p class="footnote">Send it with each request, in the header <code>Authorization: Bearer SECRET</code>.</p>
    </Card>
  {/if}
  {#if isAdding}
    <TokenForm
      taken={found.value?.tokens.map(({ name }) => name) ?? []}
      created={(token) => (created = token)}
      close={() => (isAdding = false)}
    />
  {/if}
  {#if found.value}
    {const { may_change: mayChange, has_all_uses: hasAllUses } = $derived(found.value)}
    <Card title="Tokens">
      {#if found.value.tokens.length}
        <table class="data stacked">
          <thead>
            <tr>
              <th>Name</th><th>State</th><th>Role</th><th>Created</th><th>Expires</th><th>Last used</th>
              {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each found.value.tokens as token (token.name)}
              <tr>
                <th scope="row">{token.name}</th>
                <td><State {...tokenState(token, cluster.now)} /></td>
                <td class="wraps">
                  {ROLES[token.role].name}
                  {#if token.prefix}
                    <small>
                      VMs {token.prefix}* in {names(token.pools)}, on {names(token.bridges) || 'no bridge'}
                    </small>
                  {/if}
                </td>
                <td data-label="Created">{day(token.created_ms)}</td>
                <td data-label="Expires">{token.expires_ms ? day(token.expires_ms) : 'Never'}</td>
                <td data-label="Last used">
                  {token.last_used_ms ? clock(token.last_used_ms, cluster.now) : 'Not recorded'}
                </td>
                {#if mayChange}
                  <td class="row-actions">
                    <button aria-label="Revoke {token.name}" onclick={() => revoke(token)}>Revoke</button>
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
        <p class="footnote">
          {hasAllUses ? 'Last uses come from all hosts that respond.' : `Last uses are those on ${view.about.host}.`}
          A host forgets them when its daemon restarts.
        </p>
      {:else}
        <div class="no-rows">
          <Icon name="key" /><b>No API tokens</b>
          <p>Create one token for each program, with the weakest role that it needs.</p>
        </div>
      {/if}
      {#if !mayChange}<p class="footnote">Only an administrator can create and revoke tokens.</p>{/if}
    </Card>
  {/if}
  <Card title="Use the API">
    <div class="stack">
      <p>This call lists the VMs. Replace SECRET with the secret of a token.</p>
      <p><code class="example">{example}</code></p>
      {#if isTls}<p class="footnote">Copy <code>ca.pem</code> from <code>/etc/hafen/pki</code> on a host.</p>{/if}
      <div class="actions">
        <a href="/manual/tasks/api.html" target="_blank">More examples</a>
        <a href="/manual/reference/api.html" target="_blank">API reference</a>
        <a href="/api/v1/openapi.json" target="_blank">OpenAPI document</a>
      </div>
    </div>
  </Card>
</Page>

<style>
  .example {
    white-space: normal;
    overflow-wrap: anywhere;
    user-select: all;
  }
  .secret {
    margin-top: var(--s2);
  }
  .secret input {
    flex: 0 1 640px;
    font-family: var(--mono);
  }
</style>
