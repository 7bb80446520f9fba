<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { names } from '../model/format';
  import { idOf, values, withValue } from '../model/language';
  import type { Field } from '../model/types';
  import { getDraft } from './draft.svelte';
  import { field } from './fields';
  import Value from './Value.svelte';

  /** One part of a statement. Fields that are required, set or named in `first` are shown, and the rest is folded. */
  let {
    at,
    part,
    title,
    fields,
    first = [],
    isFree = false,
  }: {
    at: number;
    part: string;
    title: string;
    fields: readonly Field[];
    first?: readonly string[];
    isFree?: boolean;
  } = $props();
  const draft = getDraft();
  const words = $derived(draft.statements[at] ?? []);
  const set = $derived(values(words, part));
  let section: HTMLElement;
  let isOpen = $state(false);
  let filter = $state('');
  let added = $state<string[]>([]);
  let another = $state('');

  /** Editing a field does not move it. */
  const shown = $derived.by(() => {
    const isSet = untrack(() => set);
    const wanted = fields.filter(
      (one) => !one.is_internal && (isSet.has(one.name) || one.is_required || first.includes(one.name)),
    );
    return wanted.sort((one, other) => Number(other.is_required) - Number(one.is_required));
  });
  const unknown = $derived(
    [...set.keys(), ...added].filter(
      (name, place, all) => all.indexOf(name) === place && !fields.some((one) => one.name === name),
    ),
  );
  const rest = $derived(
    fields.filter((one) => !shown.includes(one) && !one.is_internal && (!one.is_deprecated || set.has(one.name))),
  );
  const found = $derived(
    rest.filter((one) => `${one.name} ${one.about}`.toLowerCase().includes(filter.trim().toLowerCase())),
  );

  function change(name: string, value: string): void {
    if (unknown.includes(name) && !added.includes(name)) added.push(name);
    draft.set(at, withValue(words, part, name, value));
  }

  async function add(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const name = another;
    added.push(name);
    isOpen ||= rest.some((one) => one.name === name);
    another = '';
    await tick();
    [...section.querySelectorAll('label')].find((label) => label.textContent === name)?.control?.focus();
  }
</script>

{#snippet rows(all: readonly Field[])}
  {#each all as one (one.name)}
    <Value field={one} owner={idOf(words)} value={set.get(one.name) ?? ''} set={(value) => change(one.name, value)} />
  {/each}
{/snippet}

<section bind:this={section}>
  <div class="head"><h2>{title}</h2></div>
  {@render rows([...shown, ...unknown.map((name) => field(name))])}
  {#if rest.length}
    <details bind:open={isOpen} class="rest">
      <summary>
        {rest.length} more
        <span>
          {names(
            rest.map((one) => one.name),
            4,
          )}
        </span>
      </summary>
      {#if isOpen}
        {#if rest.length > 10}<input
            bind:value={filter}
            placeholder="Filter by name or description"
            aria-label="Filter: {title}"
          />{/if}
        {@render rows(found)}
      {/if}
    </details>
  {/if}
  {#if isFree}
    <form class="sentence" onsubmit={add}>
      <input
        bind:value={another}
        required
        pattern="[\w.#\-]+"
        placeholder="Name of another value"
        aria-label="Another name: {title}"
      />
      <button>Add</button>
    </form>
  {/if}
</section>
