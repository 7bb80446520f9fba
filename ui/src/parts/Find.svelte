<script lang="ts">
  import { desk } from '../desk.svelte';
  import { find, type Found } from '../model/find';
  import type { View } from '../model/types';
  import { tasks } from '../tasks.svelte';
  import Icon from './Icon.svelte';
  import Modal from './Modal.svelte';

  let { view }: { view: View } = $props();
  let text = $state('');
  let chosen = $state(0);
  const found = $derived(find(view, text));
  const at = $derived(Math.min(chosen, found.length - 1));

  function choose(target: Found): void {
    tasks.isDrawerOpen ||= !!target.opensTasks;
    desk.choose(target);
  }

  function onKey(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      chosen = (at + step + found.length) % found.length;
    }
    const target = found[at];
    if (event.key === 'Enter' && target) {
      event.preventDefault();
      choose(target);
    }
  }
</script>

<Modal label="Search" class="palette" isLight>
  <label>
    <Icon name="search" />
    <!-- svelte-ignore a11y_autofocus -->
    <input
      autofocus
      bind:value={text}
      oninput={() => (chosen = 0)}
      onkeydown={onKey}
      role="combobox"
      aria-label="Search"
      aria-expanded={found.length > 0}
      aria-controls="found"
      aria-activedescendant={found.length ? `found-${at}` : undefined}
      placeholder="A VM, a host, a page or an action"
    />
  </label>
  <ul id="found" role="listbox" aria-label="Results" hidden={found.length === 0}>
    {#each found as one, place (place)}
      <li role="presentation">
        <a
          id="found-{place}"
          role="option"
          aria-selected={place === at}
          class={[{ first: place === at }]}
          href={one.href ?? '#'}
          tabindex="-1"
          onclick={(event) => {
            event.preventDefault();
            choose(one);
          }}
        >
          <span>{one.label}</span><em>{one.hint}</em>
        </a>
      </li>
    {/each}
  </ul>
  {#if found.length === 0}<p role="status">No results</p>{/if}
  <p class="wide"><kbd>↑</kbd> <kbd>↓</kbd> select <kbd>Enter</kbd> open <kbd>Esc</kbd> close</p>
</Modal>
