<script lang="ts">
  import Row from './Row.svelte';

  /** A labelled line of text, with suggestions. */
  type Props = {
    value: string;
    label: string;
    type?: 'text' | 'password';
    hint?: string;
    about?: string;
    error?: string | undefined;
    placeholder?: string;
    offers?: readonly string[];
  };
  let {
    value = $bindable(),
    label,
    type = 'text',
    hint = '',
    about = '',
    error,
    placeholder = '',
    offers = [],
  }: Props = $props();
</script>

<Row {label} {hint} {about} {error}>
  {#snippet children(id, aria)}
    <input
      {id}
      {type}
      {...aria}
      bind:value
      {placeholder}
      list={offers.length ? `${id}-offers` : undefined}
      spellcheck="false"
      autocapitalize="none"
      autocomplete={type === 'password' ? 'new-password' : 'off'}
    />
    {#if offers.length}<datalist id="{id}-offers">
        {#each offers as offer (offer)}<option value={offer}></option>{/each}
      </datalist>{/if}
  {/snippet}
</Row>
