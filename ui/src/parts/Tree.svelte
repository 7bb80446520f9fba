<script lang="ts">
  import { SvelteMap } from 'svelte/reactivity';

  import { desk } from '../desk.svelte';
  import { markOf } from '../model/marks';
  import { toHost, toResource } from '../model/route';
  import { branches, ROWS_MAXIMUM } from '../model/tree';
  import type { View } from '../model/types';
  import Icon from './Icon.svelte';
  import Mark from './Mark.svelte';

  let { view }: { view: View } = $props();
  let text = $state('');
  const current = $derived('name' in desk.route ? desk.route.name : '');
  /** The hosts, and the groups and clones, that the user has expanded or collapsed. */
  const toggled = new SvelteMap<string, boolean>();
  const toggledResources = new SvelteMap<string, boolean>();
  const all = $derived(branches(view, text, toggled, current));

  const isHidden = (name: string): boolean => {
    const parent = view.resources[name]?.parent;
    return toggledResources.get(parent ?? '') === false || (!!parent && isHidden(parent));
  };
  const wanted = $derived(text.trim().toLowerCase());
  const found = $derived(Object.entries(view.resources).filter(([name]) => name.toLowerCase().includes(wanted)));
  const resources = $derived(
    found.filter(([name]) => wanted || !isHidden(name)).sort(([, one], [, other]) => one.place - other.place),
  );
  const marked = (name: string) => (current === name ? 'page' : undefined);
  const place = (hosts: readonly string[]) => (hosts.length > 1 ? `${hosts.length} hosts` : (hosts[0] ?? ''));
</script>

{#snippet fold(label: string, isExpanded: boolean, toggle: (isExpanded: boolean) => unknown)}
  <button
    class="fold"
    aria-label="{isExpanded ? 'Collapse' : 'Expand'} {label}"
    aria-expanded={isExpanded}
    onclick={() => toggle(!isExpanded)}
  >
    <Icon name={isExpanded ? 'down' : 'right'} />
  </button>
{/snippet}
{#snippet omitted(count: number)}
  {#if count > 0}<li class="tree-note">{count} more. Use the filter.</li>{/if}
{/snippet}

<nav class="tree" aria-label="Tree">
  <label class="tree-filter">
    <Icon name="search" /><input
      bind:value={text}
      placeholder="Filter"
      aria-label="Filter the tree"
      autocapitalize="none"
      spellcheck="false"
    />
  </label>
  <div class={['line', { current: desk.route.page === 'board' }]}>
    <a class="root" href="/"><Icon name="overview" /><b>{view.about.cluster}</b><em>cluster</em></a>
  </div>
  <ul>
    {#each all as branch (branch.host)}
      {const { host, shown, note, isExpanded, count, troubled } = $derived(branch)}
      <li>
        <div class={['line', { current: !!host && current === host }]}>
          {#if count}{@render fold(host || 'the other VMs', isExpanded, (is) => toggled.set(host, is))}{:else}<span
              class="fold"
            ></span>{/if}
          {#if host}
            <a href={toHost(host)} data-name={host} data-kind="host" aria-current={marked(host)}>
              <span class="host-icon {shown.mark}"><Icon name="host" /></span><b>{host}</b>
              {#if note}<em class={shown.mark}><Mark mark={shown.mark} />{note}</em>
              {:else if troubled && !isExpanded}<em class="bad">
                  <Mark mark="bad" label="VMs with a problem" />{troubled} of {count}
                </em>
              {:else}<em>{count}</em>{/if}
            </a>
          {:else}
            <p><b>Not on a known host</b><em class={{ bad: troubled }}>{count}</em></p>
          {/if}
        </div>
        {#if branch.leaves.length || branch.omitted}
          <ul>
            {#each branch.leaves as { name, shown: state, note: word } (name)}
              <li class={['line', 'leaf', { current: current === name }]}>
                <a href={toResource(name)} data-name={name} data-kind="machine" aria-current={marked(name)}>
                  <Mark mark={state.mark} label={state.word || 'running'} /><span>{name}</span>
                  {#if word}<em class={state.mark}>{word}</em>{/if}
                </a>
              </li>
            {/each}
            {@render omitted(branch.omitted)}
          </ul>
        {/if}
      </li>
    {/each}
    {#if found.length}
      <li>
        <div class="line">
          {@render fold('the other resources', toggledResources.get('') ?? true, (is) => toggledResources.set('', is))}
          <p><b>Other resources</b></p>
        </div>
        <ul>
          {#each resources.slice(0, ROWS_MAXIMUM) as [name, resource] (name)}
            <li class={['line', 'leaf', { current: current === name }]} style:--depth={resource.depth}>
              {#if resource.kind !== 'primitive'}
                {@render fold(name, toggledResources.get(name) ?? true, (is) => toggledResources.set(name, is))}
              {/if}
              <a href={toResource(name)} data-name={name} data-kind="resource" aria-current={marked(name)}>
                <Mark mark={markOf(resource.condition)} label={resource.state} /><span>{name}</span>
                <em>{resource.state === 'Promoted' ? 'promoted, ' : ''}{place(resource.hosts)}</em>
              </a>
            </li>
          {/each}
          {@render omitted(resources.length - ROWS_MAXIMUM)}
        </ul>
      </li>
    {:else if all.length === 0}<li class="tree-note">No results</li>{/if}
  </ul>
</nav>

<style>
  .tree {
    --height: 28px;
    padding: var(--s3) var(--s2);
  }
  .tree-filter {
    display: flex;
    align-items: center;
    gap: 6px;
    margin-bottom: var(--s2);
    padding-left: var(--s2);
    border: 1px solid var(--line-strong);
    border-radius: var(--radius);
    color: var(--ink-3);
  }
  .tree-filter:focus-within {
    outline: 2px solid var(--accent);
    outline-offset: -1px;
  }
  input {
    min-height: var(--height);
    padding: 0;
    border: 0;
    outline: 0;
    background: none;
    color: var(--ink);
  }
  .line {
    display: flex;
    border-radius: var(--radius);
  }
  .line:hover {
    background: var(--sunk);
  }
  .line.current {
    background: var(--accent-soft);
    color: var(--accent);
    font-weight: 600;
  }
  .leaf {
    padding-left: calc(38px + var(--depth, 0) * 14px);
  }
  .leaf .fold {
    margin-left: -24px;
  }
  a,
  p {
    display: flex;
    flex: 1;
    align-items: center;
    gap: 6px;
    min-width: 0;
    min-height: var(--height);
    padding-right: var(--s2);
    text-decoration: none;
    outline-offset: -2px;
  }
  p {
    color: var(--ink-2);
  }
  .root {
    padding-left: 6px;
  }
  a > span,
  b {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .fold {
    flex: none;
    width: 24px;
    min-height: var(--height);
    padding: 0;
    border: 0;
    background: none;
    color: var(--ink-3);
    outline-offset: -2px;
  }
  .fold :global(.icon) {
    scale: 0.75;
  }
  .host-icon {
    display: flex;
    flex: none;
    color: var(--ink-3);
  }
  .host-icon.run {
    color: var(--green);
  }
  em {
    display: flex;
    align-items: center;
    gap: var(--s1);
    margin-left: auto;
    font: var(--t-small) var(--sans);
    color: var(--ink-3);
    white-space: nowrap;
  }
  .bad,
  .wait {
    color: var(--red);
  }
  .look,
  .unknown {
    color: var(--amber);
  }
  .work {
    color: var(--blue);
  }
  .tree-note {
    padding: var(--s1) 0 var(--s1) 38px;
    font: var(--t-small) var(--sans);
    color: var(--ink-3);
  }
  @media (pointer: coarse) {
    .tree {
      --height: 40px;
    }
  }
</style>
