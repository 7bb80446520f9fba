<script lang="ts">
  import { menuBelow } from '../keys';
  import type { Kind } from '../model/menu';
  import Icon from '../parts/Icon.svelte';

  let { name, kind }: { name: string; kind: Kind } = $props();
</script>

<button data-name={name} data-kind={kind} aria-haspopup="menu" onclick={menuBelow}>More<Icon name="down" /></button>
