<script lang="ts">
  import { desk } from '../desk.svelte';
  import { lazy } from '../lazy.svelte';
  import { pageOf } from '../model/resources';
  import type { View } from '../model/types';
  import Overview from '../pages/Overview.svelte';
  import Loading from './Loading.svelte';
  import Page from './Page.svelte';
  import Problem from './Problem.svelte';

  /** The page of the current route. */
  let { view }: { view: View } = $props();
  const { route } = $derived(desk);
  const page = $derived(route.page);
  const { pages } = $derived(lazy);
</script>

{#key page}
  <svelte:boundary onerror={(error) => reportError(error)}>
    {#if route.page === 'board'}
      <Overview {view} move={route.move} />
    {:else if route.page === 'resource' && pages.resource}
      {#key route.name}<pages.resource {view} name={pageOf(view, route.name)} tab={route.tab} />{/key}
    {:else if route.page === 'host' && pages.host}
      {#key route.name}<pages.host {view} name={route.name} />{/key}
    {:else if route.page === 'fence' && pages.fence}
      {#key route.name}<pages.fence {view} name={route.name} isDrill={route.isDrill} />{/key}
    {:else if route.page === 'incident' && pages.incident}
      {#key route.id}<pages.incident {view} id={route.id} />{/key}
    {:else if route.page === 'history' && pages.history}
      <pages.history {view} {route} />
    {:else if (route.page === 'config' || route.page === 'edit' || route.page === 'new') && pages[route.page]}
      {const Config = $derived(pages[route.page])}
      {#key route}<Config {view} {route} />{/key}
    {:else if route.page === 'import' && pages.import}
      {const Import = $derived(pages.import)}
      <Import given={route.names} />
    {:else if route.page === 'fix' && pages.fix}
      {#key route}<pages.fix fix={route.fix} about={route.about} />{/key}
    {:else if page === 'add-host' && pages['add-host']}
      {const AddHost = $derived(pages['add-host'])}
      <AddHost {view} />
    {:else if page === 'changes' && pages.changes}<pages.changes />
    {:else if page === 'create' && pages.create}<pages.create />
    {:else if page === 'foreign' && pages.foreign}<pages.foreign {view} />
    {:else if page === 'images' && pages.images}<pages.images {view} />
    {:else if page === 'backups' && pages.backups}<pages.backups {view} />
    {:else if page === 'site' && pages.site}<pages.site {view} />
    {:else if page === 'checks' && pages.checks}<pages.checks {view} />
    {:else if page === 'incidents' && pages.incidents}<pages.incidents {view} />
    {:else if page === 'updates' && pages.updates}<pages.updates {view} />
    {:else if page === 'alerts' && pages.alerts}<pages.alerts {view} />
    {:else if page === 'users' && pages.users}<pages.users {view} />
    {:else if page === 'tokens' && pages.tokens}<pages.tokens {view} />
    {:else if page === 'unknown'}
      <Page title="Page not found"><p><a href="/">Back to the Overview</a></p></Page>
    {:else if lazy.failed === page}
      <Page title="Page not loaded">
        <Problem
          error="The files of this page could not be loaded from {view.about.host}."
          retry={() => location.reload()}
        />
      </Page>
    {:else}
      <Loading what="the page" />
    {/if}
    {#snippet failed(error)}
      <Page title="Page error">
        <Problem error="This page could not be shown. {String(error)}" retry={() => location.reload()} />
      </Page>
    {/snippet}
  </svelte:boundary>
{/key}
