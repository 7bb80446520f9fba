<script lang="ts" module>
  import board from '@phosphor-icons/core/bold/kanban-bold.svg?raw';
  import history from '@phosphor-icons/core/bold/clock-counter-clockwise-bold.svg?raw';
  import more from '@phosphor-icons/core/bold/dots-three-vertical-bold.svg?raw';
  import search from '@phosphor-icons/core/bold/magnifying-glass-bold.svg?raw';
  import sync from '@phosphor-icons/core/bold/arrows-clockwise-bold.svg?raw';
  import theme from '@phosphor-icons/core/bold/circle-half-bold.svg?raw';
  import user from '@phosphor-icons/core/bold/user-bold.svg?raw';
  import checks from '@phosphor-icons/core/bold/shield-check-bold.svg?raw';
  import config from '@phosphor-icons/core/bold/sliders-horizontal-bold.svg?raw';
  import plus from '@phosphor-icons/core/bold/plus-bold.svg?raw';
  import site from '@phosphor-icons/core/bold/hard-drives-bold.svg?raw';
  import up from '@phosphor-icons/core/bold/arrow-up-bold.svg?raw';
  import x from '@phosphor-icons/core/bold/x-bold.svg?raw';

  const ICONS = { board, checks, config, history, more, plus, search, site, sync, theme, up, user, x };
</script>

<script lang="ts">
  let { name }: { name: keyof typeof ICONS } = $props();
</script>

<span class="icon" aria-hidden="true">{@html ICONS[name]}</span>
