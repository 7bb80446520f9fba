<script lang="ts">
  import { menuBelow } from '../keys';
  import Icon from './Icon.svelte';

  /** The button that opens the menu of a row. */
  let { name, tabindex }: { name: string; tabindex?: number } = $props();
</script>

<button class="dots" {tabindex} onclick={menuBelow} aria-label="Actions for {name}">
  <Icon name="more" />
</button>
