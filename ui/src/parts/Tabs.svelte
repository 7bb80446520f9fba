<script lang="ts">
  let { tabs, label }: { tabs: readonly { label: string; href: string; isCurrent: boolean }[]; label: string } =
    $props();
</script>

<nav aria-label={label}>
  {#each tabs as tab (tab.href)}
    <a href={tab.href} aria-current={tab.isCurrent ? 'page' : undefined}>{tab.label}</a>
  {/each}
</nav>

<style>
  nav {
    display: flex;
    flex-wrap: wrap;
    border-bottom: 1px solid var(--line);
  }
  a {
    display: flex;
    align-items: center;
    min-height: var(--row);
    margin-bottom: -1px;
    padding: 0 var(--s3);
    border-bottom: 2px solid transparent;
    color: var(--ink-2);
    text-decoration: none;
    outline-offset: -2px;
  }
  a:hover {
    border-color: var(--line-strong);
  }
  a[aria-current] {
    border-color: var(--accent);
    color: var(--accent);
    font-weight: 600;
  }
</style>
