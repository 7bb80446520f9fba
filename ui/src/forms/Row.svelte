<script lang="ts">
  import type { Snippet } from 'svelte';
  import type { AriaAttributes } from 'svelte/elements';

  /** A labelled control with its help and its error. `children` gets the ID and the ARIA attributes for the control. */
  let {
    label,
    hint = '',
    about = '',
    help = '',
    error = '',
    children,
  }: {
    label: string;
    hint?: string;
    about?: string;
    help?: string;
    error?: string | undefined;
    children: Snippet<[string, AriaAttributes]>;
  } = $props();
  const id = $props.id();
  const aria = $derived<AriaAttributes>(error ? { 'aria-invalid': true, 'aria-describedby': `${id}-error` } : {});
</script>

<div class={['field', { error }]}>
  <div class="label">
    <label for={id}>{label}</label>{#if hint}<small>{hint}</small>{/if}
  </div>
  <div>
    <div class="pair">{@render children(id, aria)}</div>
    {#if error}<p class="red" id="{id}-error">{error}</p>{/if}
    {#if help.trim() && help.trim() !== about.trim()}
      <details class="help">
        <summary>{about || 'Help'}</summary>
        <p>{help.trim()}</p>
      </details>
    {:else if about}<p>{about}</p>{/if}
  </div>
</div>
