<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { configured } from '../model/resources';
  import { toEdit, toGuest } from '../model/route';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import { configurationVersion } from './facts.svelte';

  let { view, name, hasDefinition = false }: { view: View; name: string; hasDefinition?: boolean } = $props();
  const explained = asked(
    () => configurationVersion(view),
    () => api.explain(name),
  );
  const definition = asked(
    () => (hasDefinition ? configurationVersion(view) : null),
    () => api.definition(configured(name)),
  );
</script>

<Card title="Resource">
  {#snippet actions()}<a class="button" href={toEdit(configured(name))}>Edit resource…</a>{/snippet}
  <Waiting on={explained} what="the configuration" />
  {#if explained.value}<pre>{explained.value.definition}</pre>{/if}
</Card>
{#if hasDefinition}
  <Card title="Definition">
    {#snippet actions()}<a class="button" href="{toGuest(name)}#edit">Edit definition…</a>{/snippet}
    <Waiting on={definition} what="the definition" />
    {#if definition.value}<pre>{definition.value.text}</pre>{/if}
  </Card>
{/if}

<style>
  pre {
    tab-size: 2;
    white-space: pre-wrap;
  }
</style>
