<script lang="ts">
  import type { Snippet } from 'svelte';

  import { desk } from '../desk.svelte';

  type Props = { label: string; class: string; children: Snippet; onclose?: () => void };
  let { label, class: name, children, onclose = () => (desk.dialog = null) }: Props = $props();
  let dialog: HTMLDialogElement;
  $effect(() => dialog.showModal());
</script>

<dialog bind:this={dialog} class={name} aria-label={label} {onclose}>
  {@render children()}
</dialog>
