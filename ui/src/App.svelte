<script lang="ts">
  import { untrack } from 'svelte';
  import { MediaQuery } from 'svelte/reactivity';

  import { actions } from './actions.svelte';
  import { api } from './api';
  import { cluster } from './cluster.svelte';
  import { desk } from './desk.svelte';
  import { menuAtPointer, onKey } from './keys';
  import { lazy } from './lazy.svelte';
  import { headline } from './model/board';
  import { duration } from './model/format';
  import { titleOf } from './model/pages';
  import { situation } from './model/view';
  import Login from './pages/Login.svelte';
  import ActionDialog from './parts/ActionDialog.svelte';
  import CutOff from './parts/CutOff.svelte';
  import Drawer from './parts/Drawer.svelte';
  import Find from './parts/Find.svelte';
  import Foot from './parts/Foot.svelte';
  import Keys from './parts/Keys.svelte';
  import Loading from './parts/Loading.svelte';
  import Menu from './parts/Menu.svelte';
  import Offer from './parts/Offer.svelte';
  import Routes from './parts/Routes.svelte';
  import SidePanel from './parts/SidePanel.svelte';
  import Top from './parts/Top.svelte';
  import Tour from './parts/Tour.svelte';
  import Tray from './parts/Tray.svelte';
  import Tree from './parts/Tree.svelte';
  import { onPress } from './press';
  import { runs } from './runs.svelte';
  import { tasks } from './tasks.svelte';

  const view = $derived(cluster.view);
  const page = $derived(desk.route.page);
  const narrow = new MediaQuery('max-width: 1100px');

  api
    .session()
    .then(({ user }) => desk.begin(user))
    .catch(() => desk.leave());

  $effect(() => {
    const wanted = page;
    if (desk.user) untrack(() => void lazy.load(wanted));
  });

  // The preview of the batch follows the cluster.
  const basis = $derived(view && desk.draft.proposals.length ? situation(view) : '');
  let planned = '';
  $effect(() => {
    if (basis && planned) untrack(() => desk.preview.isApplying || void desk.preview.refresh());
    planned = basis;
  });

  $effect(() => {
    if (view && runs.all.length) runs.advance(view, cluster.heardAt);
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
    if (link.closest('dialog')) actions.close();
    desk.go(link.pathname + link.search + link.hash);
  }

  const title = $derived.by(() => {
    const name = view ? `${view.about.cluster} – Hafen` : 'Hafen';
    const head = page === 'board' ? view && headline(view) : titleOf(desk.route);
    const text = head ? `${head} – ${name}` : name;
    return cluster.isCutOff && desk.user ? `${duration(cluster.age / 1000)} old – ${text}` : text;
  });
</script>

<svelte:window onclick={onClick} onkeydown={onKey} oncontextmenu={menuAtPointer} onpointerdown={onPress} />
<svelte:head><title>{title}</title></svelte:head>

{#if page === 'login'}
  <Login />
{:else if desk.user}
  <a class="skip" href="#main" onclick={skip}>Skip to content</a>
  <Top isNarrow={narrow.current} />
  {#if cluster.isCutOff}<CutOff />{/if}
  <div class={['stage', { stale: cluster.isCutOff }]}>
    {#if view && !narrow.current}<div class="side" inert={cluster.isCutOff}><Tree {view} /></div>{/if}
    <div class="content">
      {#if view}<Tour {view} />{/if}
      <main id="main" tabindex="-1" inert={cluster.isCutOff} bind:this={main}>
        {#if view}<Routes {view} />{:else}<Loading what="the cluster" />{/if}
      </main>
    </div>
  </div>
  {#if page !== 'changes'}<Tray />{/if}
  <Foot />
  {#if tasks.isDrawerOpen}<Drawer />{/if}
  {#if view && !cluster.isCutOff}
    {#if desk.menu}<aside aria-label="Menu">
        {#key desk.menu}<Menu {...desk.menu} />{/key}
      </aside>{/if}
    {#if desk.dialog === 'find'}<Find {view} />{/if}
    {#if desk.dialog === 'tree'}<SidePanel {view} />{/if}
  {/if}
  {#if view && actions.current}{#key actions.current}<ActionDialog action={actions.current} {view} />{/key}{/if}
  {#if desk.dialog === 'keys'}<Keys />{/if}
  {#if desk.offered.proposals.length}<Offer />{/if}
{:else}
  <main id="main"><Loading /></main>
{/if}
