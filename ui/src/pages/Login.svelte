<script lang="ts">
  import { api, ApiError } from '../api';
  import { desk } from '../desk.svelte';
  import Icon from '../parts/Icon.svelte';
  import Problem from '../parts/Problem.svelte';

  const LAST = 'hafen-user';
  const { about } = $derived(desk);
  let user = $state(localStorage.getItem(LAST) ?? '');
  let password = $state('');
  let error = $state('');
  let isAsking = $state(false);

  desk.loadAbout();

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
      error = failed instanceof ApiError ? failed.message : 'This host is not responding.';
    } finally {
      isAsking = false;
    }
  }
</script>

<main id="main" class="login">
  <p class="product"><Icon name="anchor" />Hafen</p>
  <form onsubmit={logIn}>
    <div>
      <h1>Log in{about?.cluster ? ` to ${about.cluster}` : ''}</h1>
      <p class="soft">
        {#if about?.host}Connected to {about.host}.{:else if about}The daemon on this host is not responding.{/if}
        {#if about?.others.length}Other hosts:{/if}
        {#each about?.others.slice(0, 3) ?? [] as other, at (other.host)}{at ? ', ' : ''}<a
            href={desk.at(other.url)}
            target="_self"
          >
            {other.host}
          </a>{/each}
      </p>
    </div>
    {#if desk.hasExpired}
      <p class="notice tone-warning" role="status">
        <b>Your session has ended.</b> Log in to continue. Your batch is kept.
      </p>
    {/if}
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
    {#if error}<Problem {error} />{/if}
    <button class="main" disabled={isAsking}>{isAsking ? 'Logging in…' : 'Log in'}</button>
    <p class="small">
      Use an account of the group {about?.group ?? 'haclient'} on this host.
      {#if about?.certificate}The certificate's fingerprint begins with <code>{about.certificate}</code>.{/if}
    </p>
  </form>
  <p class="version">Hafen {about?.version ?? ''} · <a href="/manual/" target="_blank">Manual</a></p>
</main>

<style>
  .login {
    display: grid;
    grid-template-columns: minmax(0, 392px);
    place-content: center;
    gap: var(--s4);
    margin-bottom: calc(-1 * var(--foot));
    padding-bottom: 12vh;
    background: var(--top-ground);
  }
  .product {
    display: flex;
    align-items: center;
    justify-content: center;
    gap: var(--s3);
    color: var(--top-ink);
    font: 600 2rem/2.5rem var(--sans);
  }
  .product :global(.icon) {
    width: 32px;
    height: 32px;
    color: var(--brand);
  }
  form {
    --control: 40px;
    display: grid;
    gap: var(--s4);
    padding: var(--s5);
    border: 1px solid var(--line);
    border-radius: var(--radius-card);
    background: var(--surface);
    box-shadow: var(--shadow-raised);
  }
  label {
    display: grid;
    gap: var(--s1);
    font-weight: 600;
  }
  input {
    font-weight: 400;
  }
  .version,
  .version a:hover {
    color: var(--top-ink-2);
    text-align: center;
  }
  .version a {
    outline-color: var(--top-ink);
  }
</style>
