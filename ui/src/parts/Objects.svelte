<script lang="ts">
  import { desk } from '../desk.svelte';
  import { names } from '../model/format';
  import { agentOf, CONSTRAINTS, idOf, isDevice, kindOf, named, pairsOf, type Word } from '../model/language';
  import { toEdit } from '../model/route';
  import ConstraintText from './ConstraintText.svelte';

  /** Objects of the configuration, to edit or delete. */
  let { objects, none }: { objects: Word[][]; none: string } = $props();
  const SHOWN = 200;
  let filter = $state('');
  const found = $derived(
    objects.filter((words) => words.some(({ text }) => text.toLowerCase().includes(filter.trim().toLowerCase()))),
  );

  function about(words: Word[]): string {
    const fenced = ['pcmk_host_list', 'hostlist', 'hostname', 'pcmk_host_map']
      .map((name) => pairsOf(words).get(name))
      .find(Boolean);
    if (kindOf(words) === 'primitive') return agentOf(words) + (fenced && isDevice(words) ? `, fences ${fenced}` : '');
    if (named(words).length) return `${kindOf(words)} of ${names(named(words))}`;
    return words
      .slice(kindOf(words) === 'fencing_topology' ? 1 : 2)
      .map(({ raw }) => raw)
      .join(' ');
  }
</script>

{#if objects.length > 10}<input
    type="search"
    bind:value={filter}
    placeholder="Filter"
    aria-label="Filter the list"
  />{/if}
<ul class="rows objects">
  {#each found.slice(0, SHOWN) as words, at (at)}
    {const id = $derived(idOf(words))}
    <li>
      {#if CONSTRAINTS.includes(kindOf(words))}<ConstraintText {words} />
      {:else}<div><b>{id}</b> <span class="soft">{about(words)}</span></div>{/if}
      <a class="button" href={toEdit(id)} aria-label="Edit {id}">Edit</a>
      <button
        class="quiet"
        aria-label="Delete {id}"
        onclick={({ detail }) => detail < 2 && desk.propose({ change: 'configure', text: '', replaces: [id] })}
      >
        Delete…
      </button>
    </li>
  {:else}<li><p>{objects.length ? 'Nothing fits the filter.' : none}</p></li>{/each}
</ul>
{#if found.length > SHOWN}<p class="soft">{found.length - SHOWN} more. Use the filter.</p>{/if}
