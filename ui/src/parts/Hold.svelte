<script lang="ts">
  import { moving } from '../moving.svelte';

  /** Chooses how long a constraint keeps a resource on a host where it would not stay. */
  const HOLDS = [
    ['2h', 'for 2 hours'],
    ['8h', 'for 8 hours'],
    ['1d', 'for a day'],
    ['7d', 'for a week'],
  ] as const;
</script>

<select bind:value={moving.until} aria-label="How long it is held there">
  {#each HOLDS as [until, text] (until)}<option value={until}>{text}</option>{/each}
</select>
