<script lang="ts">
  import { actions } from '../actions.svelte';
  import { names } from '../model/format';
  import {
    agentOf,
    CONSTRAINTS,
    idOf,
    isDevice,
    isMachine,
    kindOf,
    named,
    pairsOf,
    type Word,
  } from '../model/language';
  import { toEdit } from '../model/route';
  import ConstraintText from './ConstraintText.svelte';

  /** Objects of the configuration, to edit or delete. `none` is the text for an empty list. */
  let { objects, none }: { objects: Word[][]; none: string } = $props();
  const SHOWN_MAXIMUM = 200;
  const TYPES: Partial<Record<string, string>> = {
    primitive: 'Resource',
    ms: 'Clone',
    master: 'Clone',
    rsc_template: 'Template',
    rsc_ticket: 'Ticket',
    fencing_topology: 'Fencing levels',
    acl_target: 'User',
    acl_group: 'Group',
  };
  let filter = $state('');
  const found = $derived(
    objects.filter((words) => words.some(({ text }) => text.toLowerCase().includes(filter.trim().toLowerCase()))),
  );

  function typeOf(words: Word[]): string {
    const kind = kindOf(words);
    if (isMachine(words)) return 'VM';
    return isDevice(words) ? 'Fence device' : (TYPES[kind] ?? kind.charAt(0).toUpperCase() + kind.slice(1));
  }

  function details(words: Word[]): string {
    const fenced = ['pcmk_host_list', 'hostlist', 'hostname', 'pcmk_host_map']
      .map((name) => pairsOf(words).get(name))
      .find(Boolean);
    if (kindOf(words) === 'primitive') return agentOf(words) + (fenced && isDevice(words) ? `, fences ${fenced}` : '');
    if (named(words).length) return names(named(words));
    return words
      .slice(kindOf(words) === 'fencing_topology' ? 1 : 2)
      .map(({ raw }) => raw)
      .join(' ');
  }

  function remove(id: string): void {
    const proposals = [{ change: 'configure' as const, text: '', replaces: [id] }];
    actions.open({ kind: 'proposals', title: `Delete ${id}`, verb: 'Delete', proposals });
  }
</script>

{#if objects.length > 10}
  <input type="search" bind:value={filter} placeholder="Filter" aria-label="Filter the list" />
{/if}
{#if found.length}
  {const areRules = $derived(found.every((words) => CONSTRAINTS.includes(kindOf(words))))}
  <table class="data stacked objects">
    <thead>
      <tr>
        {#if areRules}<th>Rule</th><th>Type</th>{:else}<th>Name</th><th>Type</th><th>Details</th>{/if}
        <th><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      {#each found.slice(0, SHOWN_MAXIMUM) as words, at (at)}
        {const id = $derived(idOf(words))}
        <tr>
          {#if areRules}<td class="wraps"><ConstraintText {words} /></td><td>{typeOf(words)}</td>
          {:else}<th scope="row">{id}</th><td>{typeOf(words)}</td><td class="wraps soft">{details(words)}</td>{/if}
          <td class="row-actions">
            <a class="button" href={toEdit(id)} aria-label="Edit {id}">Edit</a>
            <button aria-label="Delete {id}" onclick={() => remove(id)}>Delete</button>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{:else}<p class="no-rows">{objects.length ? 'No results' : none}</p>{/if}
{#if found.length > SHOWN_MAXIMUM}<p class="footnote">{found.length - SHOWN_MAXIMUM} more. Use the filter.</p>{/if}

<style>
  input {
    max-width: 320px;
    margin-bottom: var(--s2);
  }
</style>
