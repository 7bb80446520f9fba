<script lang="ts">
  import type { AriaAttributes } from 'svelte/elements';

  import { GAP } from '../model/language';

  /** A list to choose from. A value that is not in it is offered too, so that showing a form changes nothing. */
  let {
    value,
    among,
    label,
    id,
    aria = {},
    choose,
  }: {
    value: string;
    among: readonly string[] | Readonly<Record<string, string>>;
    label?: string;
    id?: string;
    aria?: AriaAttributes;
    choose: (value: string) => void;
  } = $props();
  const given = $derived(
    Array.isArray(among) ? among.map((one: string) => [one, one] as const) : Object.entries(among),
  );
  const all = $derived(
    given.some(([one]) => one === value) ? given : [[value, value === GAP ? 'Choose…' : value] as const, ...given],
  );
</script>

<select {id} {...aria} aria-label={label} {value} onchange={(event) => choose(event.currentTarget.value)}>
  {#each all as [one, text], at (at)}<option value={one}>{text}</option>{/each}
</select>
