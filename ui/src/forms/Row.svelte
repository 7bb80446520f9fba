<script lang="ts">
  import type { Snippet } from 'svelte';

  /** A labelled control with its help. `children` gets the id for the control. */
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
    error?: string;
    children: Snippet<[string]>;
  } = $props();
  const id = $props.id();
</script>

<div class={['field', { error }]}>
  <div class="label">
    <label for={id}>{label}</label>{#if hint}<small>{hint}</small>{/if}
  </div>
  <div>
    <div class="pair">{@render children(id)}</div>
    {#if error}<p class="red">{error}</p>{/if}
    {#if help.trim() && help.trim() !== about.trim()}
      <details class="help">
        <summary>{about || 'Help'}</summary>
        <p>{help.trim()}</p>
      </details>
    {:else if about}<p>{about}</p>{/if}
  </div>
</div>
