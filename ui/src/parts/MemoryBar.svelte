<script lang="ts">
  import { memory as size } from '../model/format';
  import { isTight, roomText, type HostMemory } from '../model/memory';

  /**
   * A host's memory: allocated, reserved for a failover, free, and kept for the host itself.
   * `incomingMib` is drawn dashed in place of the reservation. `isCompact` leaves room only for a percentage.
   */
  type Props = { memory: HostMemory; hasLegend?: boolean; incomingMib?: number; isCompact?: boolean };
  let { memory, hasLegend = false, incomingMib = 0, isCompact = false }: Props = $props();
  const { totalMib, systemMib, allocatedMib, reservedMib, freeMib } = $derived(memory);
  const room = $derived(Math.max(0, freeMib ?? 0));
  const extra = $derived(Math.min(room, incomingMib || reservedMib));
  const text = $derived.by(() => {
    if (totalMib === null) return `${size(allocatedMib)}${isCompact ? '' : ' allocated'}`;
    return isCompact
      ? `${Math.round((100 * allocatedMib) / totalMib)} %`
      : `${size(allocatedMib)} of ${size(totalMib)} allocated`;
  });
</script>

<div class={['memory-bar', { tight: isTight(memory), compact: isCompact }]}>
  <span class="memory-label">Memory</span>
  <span class="memory-text">{text}</span>
  <div class="track" aria-hidden="true">
    {#if freeMib !== null}
      <i class="allocated" style:flex-grow={allocatedMib}></i>
      {#if extra}<i
          class={incomingMib ? ['incoming', { short: incomingMib > room }] : 'reserved'}
          style:flex-grow={extra}
        ></i>{/if}
      <i style:flex-grow={room - extra}></i>
      <i class="system" title="{size(systemMib)} kept for the host itself" style:flex-grow={systemMib}></i>
    {/if}
  </div>
  {#if hasLegend}
    <p class="legend">
      <span>
        {#if reservedMib}<i class="reserved"></i>{size(reservedMib)} reserved for failover{/if}
      </span>
      {#if freeMib !== null && totalMib !== null}<span>
          {#if freeMib > reservedMib}<i class="room"></i>{/if}{roomText(freeMib, reservedMib)}
        </span>{/if}
      {#if systemMib}<span class="own"><i class="system"></i>{size(systemMib)} kept for the host itself</span>{/if}
    </p>
  {/if}
</div>

<style>
  .memory-bar {
    --fill: var(--blue-fill);
    display: grid;
    grid-template-columns: auto minmax(0, 1fr);
    gap: 3px var(--s2);
    font: var(--t-small) var(--sans);
  }
  .tight {
    --fill: var(--amber-fill);
  }
  .memory-label {
    color: var(--ink-3);
  }
  .memory-text {
    text-align: right;
  }
  .tight .memory-text {
    color: var(--amber);
    font-weight: 600;
  }
  .track,
  .legend {
    grid-column: 1 / -1;
    display: flex;
  }
  .track {
    height: 8px;
    overflow: hidden;
    border-radius: 4px;
    background: var(--sunk);
  }
  .allocated {
    background: var(--fill);
  }
  .reserved {
    background: repeating-linear-gradient(135deg, var(--fill) 0 1.5px, transparent 1.5px 4px);
  }
  .system {
    background: var(--line-strong);
    opacity: 0.55;
  }
  .incoming {
    border: 1px dashed var(--plan);
    background: var(--plan-soft);
  }
  .short {
    border-color: var(--red);
    background: var(--red-soft);
  }
  .legend {
    min-height: 18px;
    flex-wrap: wrap;
    justify-content: space-between;
    gap: 0 var(--s2);
    color: var(--ink-3);
  }
  .own {
    flex-basis: 100%;
  }
  .room {
    background: var(--sunk);
  }
  .legend i {
    display: inline-block;
    width: 12px;
    height: 8px;
    margin-right: 5px;
  }
</style>
