<script lang="ts">
  import { desk } from '../desk.svelte';
  import { ADMINISTRATION_PAGES, MAIN_PAGES } from '../model/pages';
  import type { View } from '../model/types';
  import Icon from './Icon.svelte';
  import Modal from './Modal.svelte';
  import Tree from './Tree.svelte';

  /** The pages and the tree on a narrow screen. */
  let { view }: { view: View } = $props();
</script>

<Modal label="Pages and tree" class="side-panel" isLight>
  <div class="panel-head">
    <b>Hafen {desk.about?.version ?? ''}</b>
    <button class="quiet" aria-label="Close" onclick={() => (desk.dialog = null)}><Icon name="x" /></button>
  </div>
  <nav aria-label="Pages">
    {#each [...MAIN_PAGES, ...ADMINISTRATION_PAGES] as { label, href, pages } (href)}
      <a {href} aria-current={pages.includes(desk.route.page) ? 'page' : undefined}>{label}</a>
    {/each}
    <a href="/manual/" target="_blank">Manual</a>
  </nav>
  <Tree {view} />
</Modal>

<style>
  .panel-head {
    display: flex;
    align-items: center;
    justify-content: space-between;
    height: var(--top);
    padding: 0 var(--s1) 0 var(--s4);
  }
  nav {
    display: grid;
    grid-template-columns: 1fr 1fr;
    padding: var(--s2);
    border-block: 1px solid var(--line);
  }
  a {
    display: flex;
    align-items: center;
    min-height: 40px;
    padding: 0 var(--s2);
    border-radius: var(--radius);
    text-decoration: none;
  }
  a[aria-current] {
    background: var(--accent-soft);
    color: var(--accent);
    font-weight: 600;
  }
</style>
