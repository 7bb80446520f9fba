<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import type { Column } from '../model/board';
  import { memory } from '../model/format';
  import { besides } from '../model/resources';
  import { toHost } from '../model/route';
  import { toneOfMark } from '../model/tone';
  import { moving } from '../moving.svelte';
  import { protection } from '../protection.svelte';
  import { assumed } from '../assumed.svelte';
  import Mark from './Mark.svelte';
  import MemoryBar from './MemoryBar.svelte';
  import Meter from './Meter.svelte';
  import More from './More.svelte';
  import State from './State.svelte';
  import Verdict from './Verdict.svelte';
  import VmRow from './VmRow.svelte';

  let { column, take }: { column: Column; take: (host: string) => void } = $props();
  const { name, host, rows, coming, shown, isLost } = $derived(column);
  const found = $derived(moving.answers[name]);
  const machine = $derived(moving.name ? cluster.view?.machines[moving.name] : undefined);
  const isFailing = $derived(assumed.host === name && !moving.name);
  const fates = $derived(isFailing ? protection.value?.hosts.find((one) => one.host === name)?.vms : undefined);
  const wantedMib = $derived(moving.name && found && !found.place.runs_here ? moving.mib(name) : 0);
  const incomingMib = $derived(coming.reduce((sum, one) => sum + one.mib, wantedMib));
  const others = $derived(cluster.view && besides(cluster.view, name));
  const cpu = $derived(isLost ? null : host.cpu_percent);
  let section: HTMLElement;

  /** Dashed rows make the cards grow, which would move a button of a lower row away from the pointer. */
  function preview(event: PointerEvent): void {
    const first = section.parentElement?.querySelector<HTMLElement>('.host');
    if (event.pointerType === 'mouse' && first?.offsetTop === section.offsetTop) assumed.pointed = name;
  }
</script>

<section
  class={[
    'host',
    { lost: isLost, may: moving.possible.includes(name), over: moving.over === name, failing: isFailing },
  ]}
  data-host={name}
  aria-label={name}
  bind:this={section}
>
  <header data-name={name} data-kind="host">
    <h3><a href={toHost(name)}>{name}</a></h3>
    <State tone={toneOfMark(shown.mark)} text={shown.word} />
    <small>{host.coordinates ? 'coordinator' : ''}</small>
    <More {name} />
  </header>
  <div class="gauges">
    <Meter label="CPU" used={cpu} total={100} text={cpu == null ? 'unknown' : `${cpu} %`} />
    <MemoryBar memory={column.memory} {incomingMib} hasLegend />
  </div>
  <div class="host-body">
    {#if moving.name}<Verdict {column} {found} {machine} {take} />{/if}
    <div class="host-vms" inert={!!moving.name}>
      <div class="host-tools">
        <button
          class="quiet what-if"
          aria-pressed={assumed.chosen === name}
          disabled={isLost || !protection.value}
          onclick={() => assumed.toggle(name)}
          onpointerenter={preview}
          onpointerleave={() => (assumed.pointed = null)}
        >
          What if {name} fails?
        </button>
        {#if others}<a href={toHost(name)}>{others}</a>{/if}
      </div>
      <div class="vm-heads" aria-hidden="true">
        <span class="name">VM</span><span class="up">Uptime</span><span class="cpu">CPU</span><span class="mem">
          Memory
        </span>
      </div>
      <ul aria-label="VMs on {name}">
        {#each rows as row (row.name)}<VmRow {row} fate={fates?.find((one) => one.name === row.name)} />{/each}
        {#each coming as one (`${one.name} ${one.isPlanned}`)}
          <li class="vm coming">
            <Mark mark={one.isPlanned ? 'plan' : 'next'} label="would start here" />
            <span class="name">{one.name}</span>
            <span class="word">{one.why}</span>
            <span class="mem">{memory(one.mib)}</span>
          </li>
        {/each}
        {#if rows.length + coming.length === 0}<li class="no-vms">No VMs</li>{/if}
      </ul>
    </div>
  </div>
</section>
