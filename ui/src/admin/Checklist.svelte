<script lang="ts">
  /** A choice of any number of names. A long list gets a filter. */
  type Props = {
    label: string;
    chosen: string[];
    among: readonly string[];
    /** The text for an empty list. */
    none: string;
    error?: string | undefined;
  };
  let { label, chosen = $bindable(), among, none, error }: Props = $props();
  const UNFILTERED_MAXIMUM = 12;
  const SHOWN_MAXIMUM = 60;
  const id = $props.id();
  let filter = $state('');
  const all = $derived([...new Set([...among, ...chosen])]);
  const found = $derived(all.filter((name) => name.toLowerCase().includes(filter.trim().toLowerCase())));
  const shown = $derived([...new Set([...found.slice(0, SHOWN_MAXIMUM), ...chosen])]);

  const toggle = (name: string) =>
    (chosen = chosen.includes(name) ? chosen.filter((one) => one !== name) : [...chosen, name]);
</script>

<div class="field" role="group" aria-labelledby={id}>
  <div class="label" {id}>{label}</div>
  <div>
    {#if all.length > UNFILTERED_MAXIMUM}
      <input type="search" bind:value={filter} placeholder="Filter" aria-label="Filter {label}" />
    {/if}
    <div class="ticks">
      {#each shown as name (name)}
        <label>
          <input type="checkbox" checked={chosen.includes(name)} onchange={() => toggle(name)} aria-invalid={!!error} />
          {name}
        </label>
      {:else}<p>{all.length ? 'No results' : none}</p>{/each}
    </div>
    {#if found.length > SHOWN_MAXIMUM}<p>{found.length - SHOWN_MAXIMUM} more. Use the filter.</p>{/if}
    {#if error}<p class="red" role="alert">{error}</p>{/if}
  </div>
</div>
