<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Column } from '../model/board';
  import { age, memory } from '../model/format';
  import { isDown } from '../model/marks';
  import { besides } from '../model/resources';
  import { toHost, toResource } from '../model/route';
  import { moving } from '../moving.svelte';
  import { selection } from '../selection.svelte';
  import Curve from './Curve.svelte';
  import Mark from './Mark.svelte';
  import More from './More.svelte';
  import Verdict from './Verdict.svelte';

  let { column, take }: { column: Column; take: (host: string) => void } = $props();
  const found = $derived(moving.answers[column.name]);
  const machine = $derived(moving.name ? cluster.view?.machines[moving.name] : undefined);
  const may = $derived(moving.possible.includes(column.name));
  const { host, rows, coming } = $derived(column);
  const total = $derived(Math.max(column.totalMib, column.givenMib));
  const comingMib = $derived(coming.reduce((sum, one) => sum + one.mib, 0));
  const rest = $derived(Math.max(0, total - column.givenMib - comingMib));
  /** The memory that the VM being moved would take, or that it does not fit. */
  const wanted = $derived(moving.name && found && !found.place.runs_here ? Math.min(moving.mib(column.name), rest) : 0);
  const others = $derived(cluster.view && besides(cluster.view, column.name));
  let lit = $state('');
</script>

<section
  class={['host', { lost: column.isLost, may, over: moving.over === column.name }]}
  data-host={column.name}
  aria-label={column.name}
  onpointerover={(event) => (lit = (event.target as Element).closest<HTMLElement>('.vm')?.dataset['name'] ?? '')}
>
  <header data-name={column.name} data-kind="host">
    <h2>
      {#if column.isLost}<Mark mark="bad" label="lost" />{/if}
      <a href={toHost(column.name)}>{column.name}</a>
    </h2>
    <span class={[{ red: column.isLost }]}>{column.shown.word}{host.coordinates ? ', DC' : ''}</span>
    {#if !column.isLost}
      <span class="free">
        {host.cpu_percent == null ? '' : `CPU ${host.cpu_percent} %, `}{column.freeMib === null
          ? ''
          : `${memory(column.freeMib)} free`}
      </span>
    {/if}
    <More name={column.name} />
  </header>
  <div class="bar" role="img" aria-label="{memory(column.givenMib)} of {memory(total)} given out">
    {#each rows as row (row.name)}<i class={[{ lit: lit === row.name }]} style:flex={row.machine.memory_mib ?? 1}
      ></i>{/each}
    {#each coming as one (one.name)}<i class={one.isPlanned ? 'plan' : 'later'} style:flex={one.mib}></i>{/each}
    {#if wanted}<i class={['ghost', { short: !may }]} style:flex={wanted}></i>{/if}
    <b style:flex={rest - wanted}></b>
  </div>
  {#if moving.name}
    <Verdict {column} {found} {machine} {take} />
  {:else}
    <ul>
      {#each rows as row (row.name)}
        {const { machine: one, shown } = $derived(row)}
        <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
        <li
          class={['vm', { down: isDown(shown), chosen: selection.names.has(row.name) }]}
          data-name={row.name}
          data-kind="machine"
          tabindex="0"
        >
          <Mark mark={row.planned ? 'plan' : shown.mark} label={shown.word || 'runs'} />
          <a href={toResource(row.name)} draggable="false">{row.name}</a>
          {#if row.planned}
            <span class="plan">to {row.planned}, not applied</span>
          {:else if shown.word}
            <span class={[{ red: isDown(shown), blue: shown.mark === 'work' }]}>{shown.word}</span>
          {:else}
            <span class="up">{age(one.since_ms, cluster.now)}</span>
            <Curve minutes={cluster.hour[row.name]} />
            <span class="cpu">{one.cpu_percent == null ? '' : `${one.cpu_percent} %`}</span>
          {/if}
          <span class="mem">{memory(one.memory_mib)}</span>
          <More name={row.name} />
        </li>
      {/each}
      {#each coming as one (one.name)}
        <li class="vm coming">
          <Mark mark={one.isPlanned ? 'plan' : 'next'} label="will come" />
          <span class="name">{one.name}</span>
          <span class={[{ plan: one.isPlanned }]}>{one.why}</span>
          <span class="mem">{memory(one.mib)}</span>
        </li>
      {/each}
    </ul>
    {#if others}<a class="besides" href={toHost(column.name)}>{others}</a>{/if}
  {/if}
</section>
