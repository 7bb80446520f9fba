<script lang="ts" generics="T extends string">
  /** A choice of one, as cards with a description each. */
  type Props = { label: string; value: T; among: readonly T[]; texts: Record<T, { name: string; about: string }> };
  let { label, value = $bindable(), among, texts }: Props = $props();
  const id = $props.id();
</script>

<div class="field" role="radiogroup" aria-labelledby={id}>
  <div class="label" {id}>{label}</div>
  <div class="options">
    {#each among as one (one)}
      <label class={{ chosen: one === value }}>
        <input
          type="radio"
          name={id}
          value={one}
          bind:group={value}
          aria-label={texts[one].name}
          aria-describedby="{id}-{one}"
        />
        <span><b>{texts[one].name}</b><small id="{id}-{one}">{texts[one].about}</small></span>
      </label>
    {/each}
  </div>
</div>

<style>
  .options {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 180px), 1fr));
    gap: var(--s2);
  }
  .options:has(label:nth-child(4)) {
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 240px), 1fr));
  }
  label {
    display: flex;
    gap: var(--s2);
    padding: var(--s2) var(--s3);
    border: 1px solid var(--line);
    border-radius: var(--radius-card);
    cursor: pointer;
  }
  .chosen {
    border-color: var(--accent);
    background: var(--accent-soft);
  }
  small {
    display: block;
  }
</style>
