<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from './api';
  import { cluster } from './cluster.svelte';
  import { desk } from './desk.svelte';
  import { headline } from './model/board';
  import { duration } from './model/format';
  import Board from './pages/Board.svelte';
  import Changes from './pages/Changes.svelte';
  import Checks from './pages/Checks.svelte';
  import Config from './pages/Config.svelte';
  import Create from './pages/Create.svelte';
  import Guest from './pages/Guest.svelte';
  import Import from './pages/Import.svelte';
  import Site from './pages/Site.svelte';
  import Fence from './pages/Fence.svelte';
  import History from './pages/History.svelte';
  import HostFix from './pages/HostFix.svelte';
  import HostPage from './pages/Host.svelte';
  import Login from './pages/Login.svelte';
  import ResourcePage from './pages/Resource.svelte';
  import CutOff from './parts/CutOff.svelte';
  import Find from './parts/Find.svelte';
  import Foot from './parts/Foot.svelte';
  import Keys from './parts/Keys.svelte';
  import Offer from './parts/Offer.svelte';
  import Menu from './parts/Menu.svelte';
  import Top from './parts/Top.svelte';
  import Tray from './parts/Tray.svelte';
  import Tree from './parts/Tree.svelte';
  import { menuAtPointer, onKey } from './keys';
  import { situation } from './model/view';
  import { pageOf } from './model/resources';
  import { onPress } from './press';

  const view = $derived(cluster.view);
  const page = $derived(desk.route.page);
  const hasTree = $derived(['resource', 'host', 'config', 'edit', 'new', 'guest'].includes(page));

  api
    .session()
    .then(({ user }) => desk.begin(user))
    .catch(() => desk.leave());

  // The outcome is that of now, whatever others change meanwhile.
  const basis = $derived(view && desk.draft.proposals.length ? situation(view) : '');
  let planned = '';
  $effect(() => {
    if (basis && planned) untrack(() => void desk.consider());
    planned = basis;
  });

  // Keyboard users continue in the content of a new page, not at the top of the document.
  let main = $state<HTMLElement>();
  $effect(() => {
    void desk.route;
    if (document.activeElement === document.body) untrack(() => main?.focus({ preventScroll: true }));
  });

  function skip(event: MouseEvent): void {
    event.preventDefault();
    main?.focus();
  }

  /** Opens links within the console without reloading the page. */
  function onClick(event: MouseEvent): void {
    if (desk.menu && !(event.target as Element).closest('.menu')) desk.menu = null;
    const link = (event.target as Element).closest('a');
    if (!link || event.defaultPrevented || event.button || event.metaKey || event.ctrlKey || event.shiftKey) return;
    if (link.origin !== location.origin || link.target || link.hasAttribute('download')) return;
    event.preventDefault();
    desk.go(link.pathname + link.search + link.hash);
  }

  const title = $derived.by(() => {
    const name = view?.about.cluster ?? 'Hafen';
    const { route } = desk;
    const heads: Partial<Record<typeof page, string | null | undefined>> = {
      board: view && headline(view),
      changes: 'Your changes',
      history: 'History',
      login: 'Log in',
      config: 'Configuration',
      new: 'Configuration',
      create: 'New machine',
      import: 'Import machines',
      site: 'Site',
      checks: 'Checks',
      fix: 'Checks',
    };
    const head = route.page === 'fence' ? `Is ${route.name} off?` : 'name' in route ? route.name : heads[page];
    const text = head ? `${head} – ${name}` : name;
    return cluster.isCutOff && desk.user ? `${duration(cluster.age / 1000)} old – ${text}` : text;
  });
</script>

<svelte:window onclick={onClick} onkeydown={onKey} oncontextmenu={menuAtPointer} onpointerdown={onPress} />
<svelte:head><title>{title}</title></svelte:head>

{#if page === 'login'}
  <Login />
{:else if desk.user}
  <a class="skip" href="#main" onclick={skip}>To the content</a>
  <Top />
  {#if cluster.isCutOff}<CutOff />{/if}
  <div class={['stage', { stale: cluster.isCutOff, 'with-tree': hasTree }]} inert={cluster.isCutOff}>
    {#if view}
      {#if hasTree}<Tree {view} />{/if}
      <main id="main" tabindex="-1" bind:this={main}>
        {#if desk.route.page === 'board'}
          <Board {view} move={desk.route.move} />
        {:else if desk.route.page === 'resource'}
          {#key desk.route.name}<ResourcePage {view} name={pageOf(view, desk.route.name)} />{/key}
        {:else if desk.route.page === 'host'}
          {#key desk.route.name}<HostPage {view} name={desk.route.name} />{/key}
        {:else if desk.route.page === 'fence'}
          {#key desk.route.name}<Fence {view} name={desk.route.name} isDrill={desk.route.isDrill} />{/key}
        {:else if page === 'changes'}
          <Changes />
        {:else if desk.route.page === 'history'}
          <History {view} route={desk.route} />
        {:else if desk.route.page === 'config' || desk.route.page === 'edit' || desk.route.page === 'new'}
          {#key desk.route}<Config {view} route={desk.route} />{/key}
        {:else if desk.route.page === 'guest'}
          {#key desk.route.name}<Guest name={desk.route.name} />{/key}
        {:else if desk.route.page === 'import'}
          <Import given={desk.route.names} />
        {:else if desk.route.page === 'fix'}
          {#key desk.route}<HostFix fix={desk.route.fix} about={desk.route.about} />{/key}
        {:else if page === 'create'}
          <Create />
        {:else if page === 'site'}
          <Site {view} />
        {:else if page === 'checks'}
          <Checks {view} />
        {:else}
          <h1>There is no such page</h1>
          <p><a href="/">To the board</a></p>
        {/if}
      </main>
    {:else}
      <main id="main"><h1>Looking at the cluster …</h1></main>
    {/if}
  </div>
  {#if page !== 'changes'}<Tray />{/if}
  <Foot />
  {#if desk.menu && !cluster.isCutOff}<aside aria-label="Menu"><Menu {...desk.menu} /></aside>{/if}
  {#if desk.dialog === 'find' && view && !cluster.isCutOff}<Find {view} />{/if}
  {#if desk.dialog === 'keys'}<Keys />{/if}
  {#if desk.offered.proposals.length}<Offer />{/if}
{/if}
