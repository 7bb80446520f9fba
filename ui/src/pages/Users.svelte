<script lang="ts">
  import { review } from '../admin/reviewed';
  import UserForm from '../admin/UserForm.svelte';
  import { users } from '../api/admin';
  import { asked } from '../asked.svelte';
  import { desk } from '../desk.svelte';
  import { accessState, ROLES, roleText, type Account } from '../model/access';
  import { names } from '../model/format';
  import type { Schemas, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';

  let { view }: { view: View } = $props();
  const found = asked(() => view.about.version, users.list);
  const me = $derived(desk.user ?? '');
  let form = $state.raw<{ old?: Account } | null>(null);

  function change(title: string, verb: string, done: string, access: Schemas['UsersChange']): void {
    review({
      title,
      verb,
      isDangerous: access.do === 'revoke' || (access.do === 'enforce' && !access.enabled),
      preview: () => users.preview(access),
      run: (seen) => users.apply(access, seen).then(() => done),
      onaccepted: found.retry,
    });
  }

  const enforce = () => change('Enforce roles', 'Enforce', 'Roles are enforced.', { do: 'enforce', enabled: true });
  const release = () =>
    change('Stop enforcing roles', 'Stop enforcing', 'Roles are no longer enforced.', {
      do: 'enforce',
      enabled: false,
    });
  const remove = ({ name, is_group }: Account) =>
    change(`Remove the roles of ${name}`, 'Remove', `The roles of ${name} were removed.`, {
      do: 'revoke',
      name,
      is_group,
    });
  const promote = () =>
    change(`Make ${me} an administrator`, 'Save', `${me} is an administrator, and roles are enforced.`, {
      do: 'grant',
      name: me,
      is_group: false,
      role: 'administrator',
      vms: [],
      tags: [],
    });
</script>

{#snippet status()}
  {#if found.value?.is_enforced}<State tone="good" text="Enforced" />
  {:else if found.value}<State tone="warning" text="Not enforced" />{/if}
{/snippet}

<Page title="Users and roles" state={status}>
  {#snippet facts()}Users log in with their accounts on the hosts. A role sets what they may do.{/snippet}
  {#snippet actions()}
    {#if found.value?.may_change}
      {#if found.value.is_enforced}<button onclick={release}>Stop enforcing roles…</button>
      {:else}<button disabled={!found.value.may_enforce} onclick={enforce}>Enforce roles…</button>{/if}
      <button class={{ main: !form && found.value.may_enforce }} onclick={() => (form = {})}>
        <Icon name="plus" />Add user or group
      </button>
    {/if}
  {/snippet}
  <Unavailable on={found} what="users and roles" role="Viewer" />
  {#if found.value}
    {const { is_enforced: isEnforced, may_change: mayChange, may_enforce: mayEnforce } = $derived(found.value)}
    {#if !isEnforced}
      <div class="notice tone-warning banner">
        <div>
          <b>Every member of the group haclient has root's power on all hosts.</b>
          <p>
            {mayEnforce
              ? 'Roles apply once you enforce them, or save a role.'
              : `Enforcing roles now would lock you out, because ${me} is not an administrator. Saving the first role turns enforcement on, so begin with your own.`}
          </p>
        </div>
        {#if mayChange && !mayEnforce}
          <button class={{ main: !form }} onclick={promote}>Make {me} an administrator…</button>
        {/if}
      </div>
    {/if}
    {#if form}
      {#key form}
        <UserForm old={form.old} vms={Object.keys(view.machines)} tags={found.value.tags} close={() => (form = null)} />
      {/key}
    {/if}
    <Card title="Users and groups">
      {#if found.value.users.length}
        <table class="data stacked">
          <thead>
            <tr>
              <th>Name</th><th>Type</th><th>Role</th><th>Access</th>
              {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each found.value.users as one (`${one.is_group} ${one.name}`)}
              {const hasRole = $derived(!!one.role || one.custom.length > 0)}
              <tr>
                <th scope="row">
                  {one.name}
                  {#if !one.is_group && one.name === me}<small>(you)</small>{/if}
                </th>
                <td>{one.is_group ? 'Group' : 'User'}</td>
                <td class="wraps">{roleText(one)}</td>
                <td><State {...accessState(one, isEnforced)} /></td>
                {#if mayChange}
                  <td class="row-actions">
                    <button aria-label="Set role of {one.name}" onclick={() => (form = { old: one })}>Set role</button>
                    <button aria-label="Remove {one.name}" disabled={!hasRole} onclick={() => remove(one)}>
                      Remove
                    </button>
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
      {:else}
        <div class="no-rows">
          <Icon name="users" /><b>No roles assigned</b>
          <p>Add the users and groups of the hosts who work with this cluster.</p>
        </div>
      {/if}
      {#if !mayChange}<p class="footnote">Only an administrator can change roles, and see users without one.</p>{/if}
      {#if found.value.users.some((one) => one.missing_on.length)}
        <p class="footnote">An account counts on a host if it is in the group haclient there.</p>
      {/if}
      {#if found.value.unchecked.length}
        <p class="footnote">The accounts on {names(found.value.unchecked)} could not be read.</p>
      {/if}
    </Card>
    <Card title="Roles">
      {#snippet actions()}<a class="button" href="/config/rights">Custom roles and ACLs</a>{/snippet}
      <dl class="facts">
        {#each Object.entries(ROLES) as [role, { name, about }] (role)}
          <dt>{name}</dt>
          <dd>
            {about}.
            {#if role === 'operator'}Unless limited to chosen VMs, also clears failures and puts hosts in standby.{/if}
            {#if role === 'creator'}Only for <a href="/tokens">API tokens</a>.{/if}
          </dd>
        {/each}
      </dl>
    </Card>
  {/if}
</Page>

<style>
  .banner {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s2) var(--s4);
  }
  .banner div {
    flex: 1 1 320px;
  }
</style>
