<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Row } from '../model/board';
  import { age, memory } from '../model/format';
  import { isDown } from '../model/marks';
  import { toResource } from '../model/route';
  import { selection } from '../selection.svelte';
  import Mark from './Mark.svelte';
  import More from './More.svelte';

  /** A VM in the column of a host. `fate` replaces its figures while the host is assumed to fail. */
  let { row, fate }: { row: Row; fate?: { target?: string | null } | undefined } = $props();
  const { name, machine: vm, shown, planned } = $derived(row);
  const word = $derived(vm.migrates_to ? `migrating to ${vm.migrates_to}` : shown.word);
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<li
  class={['vm', { down: isDown(shown), chosen: selection.names.has(name) }]}
  data-name={name}
  data-kind="machine"
  tabindex="0"
>
  <Mark mark={planned ? 'plan' : shown.mark} label={shown.word || 'running'} />
  <a href={toResource(name)} draggable="false">{name}</a>
  {#if fate}
    <span class={['word', fate.target ? 'plan' : 'red']}>
      {fate.target ? `restarts on ${fate.target}` : 'cannot restart'}
    </span>
  {:else if planned}
    <span class="word plan">to {planned}, in the batch</span>
  {:else if word}
    <span class={['word', { red: isDown(shown) && !shown.mayRun, amber: shown.mayRun, blue: shown.mark === 'work' }]}>
      {word}
    </span>
  {:else}
    <span class="up">{age(vm.since_ms, cluster.now)}</span>
    <span class="cpu">{vm.cpu_percent == null ? '' : `${vm.cpu_percent} %`}</span>
  {/if}
  <span class="mem">{memory(vm.memory_mib)}</span>
  <More {name} />
</li>
