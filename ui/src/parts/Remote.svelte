<script lang="ts">
  import type { RemoteNode } from '../model/remotes';
  import { toResource } from '../model/route';
  import Mark from './Mark.svelte';

  let { node }: { node: RemoteNode } = $props();
</script>

<section class={['host', 'remote', { lost: node.isLost }]} aria-label={node.name}>
  <header>
    <h3>
      {#if node.isLost}<Mark mark="bad" label="not responding" />{/if}
      {node.name}
    </h3>
    <span class={[{ red: node.isLost }]}>{node.shown.word}</span>
  </header>
  <p class="soft">{node.facts}</p>
  <ul>
    {#each node.runs as { name, shown } (name)}
      <li class="vm">
        <Mark mark={shown.mark} label={shown.word || 'running'} />
        <a href={toResource(name)} draggable="false">{name}</a>
        <span>{shown.word}</span>
      </li>
    {/each}
  </ul>
</section>
