<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import Icon from './Icon.svelte';

  const PAGES = [
    ['board', 'Board', '/'],
    ['history', 'History', '/history'],
    ['config', 'Configuration', '/config/resources'],
    ['site', 'Site', '/site'],
    ['checks', 'Checks', '/checks'],
  ] as const;
  const current = $derived(desk.route.page.replace(/^(edit|new)$/, 'config'));
</script>

<header class="top">
  <a class="cluster" href="/">{cluster.view?.about.cluster ?? 'Hafen'}</a>
  <nav aria-label="Pages">
    {#each PAGES as [page, text, href] (page)}
      <a {href} aria-current={current === page ? 'page' : undefined}><Icon name={page} /><span>{text}</span></a>
    {/each}
  </nav>
  <button class="find" onclick={() => (desk.dialog = 'find')} aria-label="Find or do">
    <Icon name="search" /><span>Find or do</span> <kbd>Ctrl K</kbd>
  </button>
  <button class="quiet" onclick={() => desk.turnTheme()} aria-label="Light or dark"><Icon name="theme" /></button>
  <button class="quiet user" onclick={() => desk.logOut()} aria-label="{desk.user}: log out" title="Log out">
    <Icon name="user" /><span>Log out {desk.user}</span>
  </button>
</header>
