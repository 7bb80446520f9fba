<script lang="ts">
  import type { Snippet } from 'svelte';

  /** A page: its title with a state, a line of facts and buttons, above its content. */
  type Props = {
    title: string;
    children?: Snippet | undefined;
    state?: Snippet | undefined;
    facts?: Snippet | undefined;
    actions?: Snippet | undefined;
  };
  let { title, children, state: status, facts, actions }: Props = $props();
</script>

<div class="stack">
  <header>
    <div class="page-names">
      <div class="page-title">
        <h1>{title}</h1>
        {@render status?.()}
      </div>
      {#if facts}<div class="page-facts">{@render facts()}</div>{/if}
    </div>
    {#if actions}<div class="actions">{@render actions()}</div>{/if}
  </header>
  {@render children?.()}
</div>

<style>
  header,
  .page-title,
  .page-facts {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
  }
  header {
    align-items: start;
    gap: var(--s3) var(--s4);
  }
  .page-names {
    flex: 1 1 280px;
    min-width: 0;
  }
  .page-title {
    gap: var(--s1) var(--s3);
    min-height: var(--control);
  }
  .page-facts {
    gap: var(--s1) var(--s4);
    color: var(--ink-2);
    overflow-wrap: anywhere;
  }
</style>
