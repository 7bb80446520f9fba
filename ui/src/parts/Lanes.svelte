<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { span } from '../model/incident';
  import { toHost, toResource } from '../model/route';
  import { bars, isFailure, scale, ticks, type Bar } from '../model/timeline';
  import type { Schemas } from '../model/types';

  /** The states of hosts and resources over time. */
  let { timeline }: { timeline: Schemas['TimelineView'] } = $props();
  /** The widths of a letter and of a time label with and without a date, in pixels. */
  const [LETTER, DATED_TICK, TICK] = [7.5, 116, 70];
  let width = $state(600);
  const { from_ms: from, to_ms: to, changes } = $derived(timeline);
  /** An instance of a clone may be missing from the view although its clone exists. */
  const exists = (name: string) =>
    !cluster.view || name.includes(':') || name in cluster.view.machines || name in cluster.view.resources;
  const rows = $derived(timeline.lanes.map((lane) => ({ lane, drawn: bars(lane, from, to, exists(lane.name)) })));
  const all = $derived(rows.flatMap(({ drawn }) => drawn));
  const failures = $derived(all.filter(isFailure));
  const times = $derived([from, to, ...all.map((bar) => bar.from), ...changes]);
  const { at, folds } = $derived(scale(times, failures));
  const time = (ms: number) => clock(ms, cluster.now);
  const apart = $derived((100 * (time(from).length > 8 ? DATED_TICK : TICK)) / (width || 1));
  const labelled = $derived(
    ticks([...failures.map((bar) => bar.from), ...failures.map((bar) => bar.to), ...times], at, apart),
  );
  const fits = (text: string, begin: number, end: number) =>
    ((at(end) - at(begin)) * width) / 100 >= text.length * LETTER + 10;
  const phrase = (bar: Bar) =>
    bar.isDeleted
      ? `${time(bar.from)}: ${bar.text}`
      : `${time(bar.from)} to ${time(bar.to)}: ${bar.text} for ${span(bar.to - bar.from)}`;
</script>

{#snippet ground()}
  {#each folds as [begin, end] (begin)}
    <i class="fold" style:left="{at(begin)}%" style:width="{at(end) - at(begin)}%"></i>
  {/each}
  {#each labelled as ms (ms)}<i class="line" style:left="{at(ms)}%"></i>{/each}
{/snippet}

<div class="lanes">
  <div class="track axis" aria-hidden="true" bind:clientWidth={width}>
    {#each labelled as ms (ms)}
      <small class={{ last: at(ms) > 100 - apart }} style:left="{at(ms)}%">{time(ms)}</small>
    {/each}
  </div>
  {#each rows as { lane, drawn } (`${lane.is_host}${lane.name}`)}
    <a href={lane.is_host ? toHost(lane.name) : toResource(lane.name)}>{lane.name}</a>
    <div class="track">
      {@render ground()}
      {#each drawn as bar, place (place)}
        <small
          class="period {bar.state}"
          style:left="min({at(bar.from)}%, 100% - 4px)"
          style:width="{at(bar.to) - at(bar.from)}%"
          title={phrase(bar)}
        >
          {#if fits(bar.label, bar.from, bar.to)}<span aria-hidden="true">{bar.label}</span>{/if}
          <span class="visually-hidden">{phrase(bar)}.</span>
        </small>
      {/each}
    </div>
  {/each}
  {#if changes.length}
    <span class="soft">Changes</span>
    <div class="track">
      {@render ground()}
      {#each changes as ms, place (place)}
        <i class="edit" style:left="min({at(ms)}%, 100% - 8px)" title={time(ms)}></i>
      {/each}
    </div>
  {/if}
  {#if folds.length}
    <div class="track axis" aria-hidden="true">
      {#each folds.filter(([begin, end]) => fits(span(end - begin), begin, end)) as [begin, end] (begin)}
        <small class="idle" style:left="{at(begin)}%" style:width="{at(end) - at(begin)}%">{span(end - begin)}</small>
      {/each}
    </div>
  {/if}
</div>
<ul class="key">
  <li><i class="running"></i>Running</li>
  <li><i class="unknown"></i>Unknown, may still be running</li>
  <li><i class="down"></i>Down or fenced</li>
  <li><i class="stopped"></i>Stopped on purpose</li>
  {#if folds.length}<li><i class="fold"></i>Idle period, compressed</li>{/if}
  {#if timeline.more}<li>{timeline.more} more objects are not shown.</li>{/if}
</ul>

<style>
  .lanes {
    display: grid;
    grid-template-columns: fit-content(min(160px, 22%)) minmax(0, 1fr);
    column-gap: var(--s3);
  }
  .lanes > :is(a, span) {
    line-height: 30px;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .track {
    position: relative;
    grid-column: 2;
    height: 30px;
    overflow: hidden;
  }
  .track > * {
    position: absolute;
    white-space: nowrap;
  }
  .axis {
    height: 20px;
  }
  .axis small {
    padding: 0 4px 2px;
    border-left: 1px solid var(--line-strong);
    color: var(--ink-2);
  }
  .axis .last {
    translate: -100%;
    border-left: 0;
    border-right: 1px solid var(--line-strong);
  }
  .axis .idle {
    padding: 2px 0 0;
    border: 0;
    text-align: center;
  }
  .track > i {
    inset-block: 0;
  }
  .fold {
    background: repeating-linear-gradient(120deg, var(--line) 0 1px, transparent 1px 6px);
  }
  .line {
    border-left: 1px solid var(--line);
  }
  .track > .edit {
    top: 11px;
    width: 8px;
    height: 8px;
    background: var(--ink-2);
  }
  .period {
    top: 5px;
    min-width: 4px;
    height: 20px;
    overflow: hidden;
    font-weight: 600;
    line-height: 20px;
    text-indent: 6px;
  }
  .running {
    background: var(--green-soft);
    box-shadow: inset 2px 0 var(--green-fill);
    color: var(--green);
  }
  .stopped {
    background: var(--sunk);
    box-shadow: inset 2px 0 var(--line-strong);
    color: var(--ink-2);
  }
  .unknown {
    z-index: 1;
    outline: 1px dashed var(--amber);
    outline-offset: -1px;
    background: var(--amber-soft);
    color: var(--amber);
  }
  .down {
    z-index: 2;
    background: var(--red);
    color: var(--on-fill);
  }
  .key,
  .key li {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s1) 6px;
  }
  .key {
    column-gap: var(--s4);
    margin-top: var(--s2);
    font: var(--t-small) var(--sans);
    color: var(--ink-2);
  }
  .key i {
    width: 18px;
    height: 12px;
  }
</style>
