<script lang="ts">
  import { api, ApiError } from '../api';
  import { desk } from '../desk.svelte';
  import type { AboutConsole } from '../model/types';

  const LAST = 'hafen-user';
  let about = $state<AboutConsole | null>(null);
  let user = $state(localStorage.getItem(LAST) ?? '');
  let password = $state('');
  let error = $state('');
  let isAsking = $state(false);

  api
    .about()
    .then((answer) => (about = answer))
    .catch(() => undefined);

  $effect(() => {
    if (desk.user && desk.route.page === 'login') desk.go(desk.route.next, true);
  });

  async function logIn(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    isAsking = true;
    error = '';
    try {
      const session = await api.logIn(user.trim(), password);
      localStorage.setItem(LAST, session.user);
      const next = desk.route.page === 'login' ? desk.route.next : '/';
      // Changes that another host's console gave along stand in the address.
      desk.go(next, true);
      desk.begin(session.user);
    } catch (failed) {
      password = '';
      error = failed instanceof ApiError ? failed.message : 'This host does not answer.';
    } finally {
      isAsking = false;
    }
  }
</script>

<main id="main" class="login">
  <form onsubmit={logIn}>
    <h1>{about?.cluster ?? 'Hafen'}</h1>
    <p>
      {#if about?.host}You speak to {about.host}.{:else if about}The cluster's daemon on this host does not answer.{/if}
      {#each about?.others.slice(0, 2) ?? [] as other, at (other.host)}
        {at ? ' or ' : ''}<a href={desk.at(other.url)} target="_self">{other.host}</a>
      {/each}
      {#if about?.others.length}would do as well.{/if}
    </p>
    {#if desk.hasExpired}<p role="status"><b>Your session has ended.</b> Log in to continue where you were.</p>{/if}
    <label>
      User <input
        bind:value={user}
        name="user"
        autocomplete="username"
        autocapitalize="none"
        spellcheck="false"
        required
      />
    </label>
    <label>
      Password <input bind:value={password} name="password" type="password" autocomplete="current-password" required />
    </label>
    {#if error}<p class="red" role="alert">{error}</p>{/if}
    <button class="main" disabled={isAsking}>{isAsking ? 'Looking …' : 'Log in'}</button>
    <p class="small">
      For users of the group {about?.group ?? 'haclient'} on this host. Changes that you have not applied are kept.
      {#if about?.certificate}Its certificate begins with <code>{about.certificate}</code>.{/if}
    </p>
  </form>
</main>
