<script lang="ts">
  import type { Snippet } from 'svelte';

  import { desk } from '../desk.svelte';

  /** `isLight`: a click beside the dialog closes it. */
  type Props = { label: string; class: string; children: Snippet; onclose?: () => void; isLight?: boolean };
  let { label, class: name, children, onclose = () => (desk.dialog = null), isLight = false }: Props = $props();
  let dialog: HTMLDialogElement;

  $effect(() => {
    const before = document.activeElement as HTMLElement | null;
    dialog.showModal();
    // A browser restores the focus only when a dialog is closed, not when it is removed.
    return () => before?.focus({ preventScroll: true });
  });
</script>

<dialog
  bind:this={dialog}
  class={name}
  aria-label={label}
  {onclose}
  onclick={(event) => isLight && event.target === dialog && onclose()}
>
  {@render children()}
</dialog>
