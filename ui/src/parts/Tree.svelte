<script lang="ts">
  import { desk } from '../desk.svelte';
  import { columns, onNoHost, type Row } from '../model/board';
  import { isDown, markOf } from '../model/marks';
  import { toHost, toResource } from '../model/route';
  import type { View } from '../model/types';
  import Icon from './Icon.svelte';
  import Mark from './Mark.svelte';

  let { view }: { view: View } = $props();
  let text = $state('');
  const has = (name: string) => name.toLowerCase().includes(text.trim().toLowerCase());
  const current = $derived('name' in desk.route ? desk.route.name : '');
  const resources = $derived(
    Object.entries(view.resources)
      .filter(([name]) => has(name))
      .sort(([, one], [, other]) => one.place - other.place),
  );
  const none = $derived(onNoHost(view).filter((row) => has(row.name)));

  function place(hosts: readonly string[]): string {
    return hosts.length > 1 ? `${hosts.length} hosts` : (hosts[0] ?? '');
  }
</script>

{#snippet machines(rows: Row[])}
  <ul>
    {#each rows as row (row.name)}
      <li>
        <a
          href={toResource(row.name)}
          data-name={row.name}
          data-kind="machine"
          aria-current={current === row.name ? 'page' : undefined}
        >
          <Mark mark={row.shown.mark} label={row.shown.word || 'runs'} /><span>{row.name}</span>
          {#if isDown(row.shown)}<em>down</em>{/if}
        </a>
      </li>
    {/each}
  </ul>
{/snippet}

<nav class="tree" aria-label="Hosts and resources">
  <label class="filter">
    <Icon name="search" /><input type="search" bind:value={text} placeholder="Filter" aria-label="Filter" />
  </label>
  {#each columns(view, []) as column (column.name)}
    <h2 class={[{ red: column.isLost }]} data-name={column.name} data-kind="host">
      {#if column.isLost}<Mark mark="bad" label="lost" />{/if}
      <a href={toHost(column.name)} aria-current={current === column.name ? 'page' : undefined}>{column.name}</a>
    </h2>
    {@render machines(column.rows.filter((row) => has(row.name)))}
  {/each}
  {#if none.length}
    <h2>On no host</h2>
    {@render machines(none)}
  {/if}
  {#if resources.length}
    <h2>Resources</h2>
    <ul>
      {#each resources as [name, resource] (name)}
        <li style:--depth={resource.depth}>
          <a
            href={toResource(name)}
            data-name={name}
            data-kind="resource"
            aria-current={current === name ? 'page' : undefined}
          >
            <Mark mark={markOf(resource.condition)} label={resource.state} /><span>{name}</span><em>
              {resource.state === 'Promoted' ? 'promoted, ' : ''}{place(resource.hosts)}
            </em>
          </a>
        </li>
      {/each}
    </ul>
  {/if}
</nav>
