<script lang="ts">
  let { tags }: { tags: readonly string[] } = $props();
</script>

<ul aria-label="Tags">
  {#each tags as tag (tag)}<li>{tag}</li>{/each}
</ul>

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    gap: var(--s1);
  }
  li {
    padding: 1px var(--s2);
    border-radius: var(--radius);
    background: var(--accent-soft);
    color: var(--accent);
    font: var(--t-small) var(--sans);
    overflow-wrap: anywhere;
  }
</style>
