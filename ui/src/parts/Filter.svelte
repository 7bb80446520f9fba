<script lang="ts">
  import type { Look } from '../model/route';

  /** The filter's text is kept in the URL. */
  let { value, change }: { value: string; change: (next: Partial<Look>) => void } = $props();
</script>

<input
  type="search"
  {value}
  oninput={(event) => change({ filter: event.currentTarget.value })}
  placeholder="Filter by name, host, state or tag"
  aria-label="Filter"
/>
