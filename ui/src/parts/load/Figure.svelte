<script lang="ts">
  import { untrack } from 'svelte';

  import { description, figure, isEmpty, moment, period, times } from '../../model/load';
  import type { Chart, Flag, Load, Stretch } from '../../model/load';
  import type { createPlot as Create } from './plot';

  /** One chart with its legend, marks and band of hosts. Charts of one `group` share their cursor. */
  type Props = {
    chart: Chart;
    load: Load;
    flags: Flag[];
    band: Stretch[];
    group: string;
    createPlot: typeof Create;
  };
  let { chart, load, flags, band, group, createPlot }: Props = $props();

  const margins = { left: 72, right: 8, top: 12, bottom: 24 };
  const percent = (part: number) => `${part * 100}%`;
  const content = $derived({ chart, times: times(load), period: period(load) });
  let cursor = $state<number | null>(null);
  const pointed = $derived(cursor === null ? undefined : content.times[cursor]);

  function draw(element: HTMLElement) {
    const plot = untrack(() => createPlot(element, content, { margins, group, oncursor: (index) => (cursor = index) }));
    $effect(() => plot.show(content));
    return () => {
      plot.destroy();
      cursor = null;
    };
  }
</script>

<figure
  class="load-chart"
  data-topic={chart.topic}
  style:--left="{margins.left}px"
  style:--right="{margins.right}px"
  style:--above="{margins.top}px"
  style:--below="{margins.bottom}px"
>
  <figcaption>
    <span class="title"><b>{chart.title}</b> {pointed === undefined ? chart.note : moment(pointed, load)}</span>
    {#each isEmpty(chart) ? [] : chart.lines as line (line.label)}
      <span class="key">
        <i class={{ limit: line.isLimit }} style:border-color="var({line.colour})"></i>
        {line.label}
        <b>{figure(cursor === null ? line.present : line.average[cursor], chart.unit)}</b>
      </span>
    {/each}
  </figcaption>
  {#if isEmpty(chart)}
    <p class="area unmeasured">No data</p>
  {:else}
    <div class="area" role="img" aria-label={description(chart)}>
      <div class="canvas" {@attach draw}></div>
      <div class="flags">
        {#each flags as flag, index (index)}
          <span class={{ failover: flag.isFailover }} style:left={percent(flag.left)} title={flag.text}></span>
        {/each}
      </div>
    </div>
    {#if band.length}
      <div class="band" aria-hidden="true">
        {#each band as stretch, index (index)}
          <span
            class={{ odd: stretch.isOdd }}
            style:left={percent(stretch.left)}
            style:width={percent(stretch.width)}
            title={stretch.text}
          >
            {stretch.width > 0.1 ? stretch.host : ''}
          </span>
        {/each}
      </div>
    {/if}
  {/if}
</figure>

<style>
  figure {
    min-width: 0;
    margin: 0;
  }
  figcaption {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 0 var(--s3);
    padding-right: var(--right);
    font: var(--t-small) var(--sans);
    font-variant-numeric: tabular-nums;
    color: var(--ink-3);
    white-space: nowrap;
  }
  b {
    font-weight: 600;
    color: var(--ink);
  }
  .title {
    flex: 1 1 0;
    min-width: 4em;
    overflow: hidden;
    text-overflow: ellipsis;
  }
  .title b {
    margin-right: var(--s1);
    font: 600 var(--t-body) var(--sans);
  }
  .key i {
    display: inline-block;
    width: 12px;
    border-top: 3px solid;
    vertical-align: middle;
  }
  .key .limit {
    border-top: 2px dashed;
  }
  .area {
    position: relative;
    height: 156px;
    margin-top: var(--s1);
  }
  .unmeasured {
    display: grid;
    place-items: center;
    border-radius: var(--radius);
    background: var(--page);
    color: var(--ink-3);
  }
  .canvas {
    position: absolute;
    inset: 0;
    overflow: hidden;
  }
  .canvas :global(.uplot .u-cursor-x) {
    border-right: 1px solid var(--line-strong);
  }
  .flags {
    position: absolute;
    inset: var(--above) var(--right) var(--below) var(--left);
    pointer-events: none;
  }
  .flags span {
    position: absolute;
    height: 100%;
    border-left: 1px dashed;
    color: var(--ink-2);
  }
  .flags span::before {
    content: '';
    position: absolute;
    top: -10px;
    left: -5.5px;
    width: 10px;
    height: 10px;
    border-radius: 50%;
    background: currentColor;
    pointer-events: auto;
  }
  .flags .failover {
    z-index: 1;
    border-left-style: solid;
    color: var(--red);
  }
  .flags .failover::before {
    border-radius: 0;
    clip-path: polygon(0 0, 100% 0, 50% 100%);
  }
  .band {
    position: relative;
    height: 18px;
    margin: 0 var(--right) 0 var(--left);
    overflow: hidden;
    border-radius: 3px;
  }
  .band span {
    position: absolute;
    height: 100%;
    min-width: 1px;
    overflow: hidden;
    background: var(--accent-soft);
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
    text-align: center;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .band .odd {
    background: var(--green-soft);
  }
</style>
