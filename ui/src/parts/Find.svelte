<script lang="ts">
  import { desk } from '../desk.svelte';
  import { find, type Found } from '../model/find';
  import type { View } from '../model/types';
  import Icon from './Icon.svelte';
  import Modal from './Modal.svelte';

  let { view }: { view: View } = $props();
  let text = $state('');
  let chosen = $state(0);
  const found = $derived(find(view, text));
  const at = $derived(Math.min(chosen, found.length - 1));

  function choose(target: Found): void {
    if (target.proposal) desk.propose(target.proposal);
    desk.go(target.href);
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

<Modal label="Find or do" class="palette">
  <label>
    <Icon name="search" />
    <!-- svelte-ignore a11y_autofocus -->
    <input
      autofocus
      bind:value={text}
      onkeydown={onKey}
      role="combobox"
      aria-label="Find or do"
      aria-expanded="true"
      aria-controls="found"
      aria-activedescendant="found-{at}"
      placeholder="A name, a host, or what you want to do"
    />
  </label>
  <ul id="found" role="listbox" aria-label="Found">
    {#each found as one, place (place)}
      <li role="presentation">
        <a
          id="found-{place}"
          role="option"
          aria-selected={place === at}
          class={[{ first: place === at }]}
          href={one.href}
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
  {#if found.length === 0}<p>Nothing has that in its name</p>{/if}
  <p><kbd>↑</kbd> <kbd>↓</kbd> choose <kbd>Enter</kbd> go <kbd>Esc</kbd> close</p>
</Modal>
