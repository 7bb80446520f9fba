<script lang="ts">
  import type { Snippet } from 'svelte';

  /** A button of the top bar that opens a list of links and buttons. */
  type Props = { label?: string; isCurrent?: boolean; button: Snippet; children: Snippet };
  let { label, isCurrent = false, button, children }: Props = $props();
  let isOpen = $state(false);
  let opener: HTMLButtonElement;

  function onKey({ key }: KeyboardEvent): void {
    if (key !== 'Escape' || !isOpen) return;
    isOpen = false;
    opener.focus();
  }

  const isInside = (target: EventTarget | null) => !!opener.parentElement?.contains(target as Node | null);
</script>

<svelte:window
  onkeydown={onKey}
  onclick={(event) => (isOpen &&= event.composedPath().includes(opener))}
  onfocusin={({ target }) => (isOpen &&= isInside(target))}
/>

<div class="popup">
  <button
    bind:this={opener}
    class={['top-item', { current: isCurrent }]}
    aria-label={label}
    aria-expanded={isOpen}
    onclick={() => (isOpen = !isOpen)}
  >
    {@render button()}
  </button>
  {#if isOpen}<div class="popup-list">{@render children()}</div>{/if}
</div>
