<script lang="ts">
  import { toResource, type ResourceTab } from '../model/route';
  import Tabs from '../parts/Tabs.svelte';

  let { name, tab, among }: { name: string; tab: ResourceTab; among: readonly ResourceTab[] } = $props();
  const tabs = $derived(
    among.map((one) => ({
      label: one.charAt(0).toUpperCase() + one.slice(1),
      href: toResource(name, one),
      isCurrent: one === tab,
    })),
  );
</script>

<Tabs {tabs} label="Pages of {name}" />
