<script lang="ts">
  import Row from './Row.svelte';

  /** A labelled line of text, with values to choose from. */
  let {
    value = $bindable(),
    label,
    about = '',
    placeholder = '',
    offers = [],
  }: { value: string; label: string; about?: string; placeholder?: string; offers?: readonly string[] } = $props();
</script>

<Row {label} {about}>
  {#snippet children(id)}
    <input
      {id}
      bind:value
      {placeholder}
      list={offers.length ? `${id}-offers` : undefined}
      spellcheck="false"
      autocapitalize="none"
      autocomplete="off"
    />
    {#if offers.length}<datalist id="{id}-offers">
        {#each offers as offer (offer)}<option value={offer}></option>{/each}
      </datalist>{/if}
  {/snippet}
</Row>
