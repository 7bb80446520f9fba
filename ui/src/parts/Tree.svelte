<script lang="ts">
  import { SvelteSet } from 'svelte/reactivity';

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
  /** The hosts, groups and clones whose content is hidden. */
  const folded = new SvelteSet<string>();
  const isFolded = (name: string): boolean => {
    const parent = view.resources[name]?.parent;
    return !!parent && (folded.has(parent) || isFolded(parent));
  };
  const resources = $derived(
    Object.entries(view.resources)
      .filter(([name]) => has(name) && (text || !isFolded(name)))
      .sort(([, one], [, other]) => one.place - other.place),
  );
  const none = $derived(onNoHost(view).filter((row) => has(row.name)));

  function place(hosts: readonly string[]): string {
    return hosts.length > 1 ? `${hosts.length} hosts` : (hosts[0] ?? '');
  }
</script>

{#snippet fold(name: string)}
  <button
    class="fold"
    aria-label="What {name} holds"
    aria-expanded={!folded.has(name)}
    onclick={() => folded.delete(name) || folded.add(name)}
  ></button>
{/snippet}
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
          {#if isDown(row.shown)}<em>{row.shown.mayRun ? 'unknown' : 'down'}</em>{/if}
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
      {#if column.rows.length}{@render fold(column.name)}{/if}
    </h2>
    {@render machines(column.rows.filter((row) => has(row.name) && (text || !folded.has(column.name))))}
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
          {#if resource.kind !== 'primitive'}{@render fold(name)}{/if}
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
