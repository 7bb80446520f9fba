<script lang="ts">
  import { desk } from '../desk.svelte';
  import type { ResourceTab } from '../model/route';
  import type { View } from '../model/types';
  import Page from '../parts/Page.svelte';
  import OtherResource from '../vm/OtherResource.svelte';
  import { successors } from '../vm/successors';
  import VmPage from '../vm/VmPage.svelte';

  let { view, name, tab }: { view: View; name: string; tab: ResourceTab } = $props();
  const vm = $derived(Object.hasOwn(view.machines, name) ? view.machines[name] : undefined);
  const resource = $derived(Object.hasOwn(view.resources, name) ? view.resources[name] : undefined);

  $effect(() => {
    const next = vm ? undefined : successors.get(name);
    if (!next) return;
    successors.delete(name);
    desk.go(next, true);
  });
</script>

{#if vm}
  <VmPage {view} {name} {vm} {tab} />
{:else if resource}
  <OtherResource {view} {name} {resource} {tab} />
{:else}
  <Page title="Not found">
    <p>This cluster has no VM or resource named {name}. It may have been renamed or deleted.</p>
    <div class="actions"><a class="button" href="/">Go to the Overview</a></div>
  </Page>
{/if}
