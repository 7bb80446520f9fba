<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { clock, duration } from '../model/format';
  import { toHost, toResource } from '../model/route';
  import { scale, type Lane } from '../model/timeline';

  /** The placement of resources over time. `changes` are the times of configuration changes. */
  let { lanes, changes, to }: { lanes: Lane[]; changes: number[]; to: number } = $props();
  const SHOWN = 40;
  /** Distance between the time labels, in percent. */
  const TICKS_APART = 22;
  const shown = $derived(lanes.slice(0, SHOWN));
  const times = $derived(
    [...shown.flatMap(({ stretches }) => stretches.map(({ from }) => from)), ...changes].sort(
      (one, other) => one - other,
    ),
  );
  const { at, folds } = $derived(scale([...times, to]));
  const ticks = $derived(
    times.reduce<number[]>(
      (all, ms) =>
        at(ms) < 100 - TICKS_APART / 2 && (!all.length || at(ms) - at(all.at(-1) ?? 0) > TICKS_APART)
          ? [...all, ms]
          : all,
      [],
    ),
  );
  const time = (ms: number) => clock(ms, cluster.now);
</script>

<div class="lanes">
  <span></span>
  <div aria-hidden="true">
    {#each ticks as ms (ms)}<small style:left="{at(ms)}%">{time(ms)}</small>{/each}
  </div>
  <span class="soft">changes</span>
  <div>
    {#each folds as [from, end] (from)}
      <small
        class="fold"
        style:left="{at(from)}%"
        style:width="{at(end) - at(from)}%"
        title="Quiet for {duration((end - from) / 1000)}"
      >
        {duration((end - from) / 1000)}
      </small>
    {/each}
    {#each changes as ms, place (place)}<i class="change" style:left="{Math.min(99.4, at(ms))}%" title={time(ms)}
      ></i>{/each}
  </div>
  {#each shown as { name, isHost, stretches } (`${isHost}${name}`)}
    <a href={isHost ? toHost(name) : toResource(name)}>{name}</a>
    <div>
      {#each stretches as { from, to, state, word }, place (place)}
        <small
          class={state}
          style:left="{Math.min(99.4, at(from))}%"
          style:width="{at(to) - at(from)}%"
          title="{time(from)} to {time(to)}: {word || 'online'}"
        >
          {word}
        </small>
      {/each}
    </div>
  {/each}
</div>
<p class="small">
  {lanes.length > SHOWN ? `${lanes.length - SHOWN} more are not drawn. ` : ''}Nothing happened to all others.{folds.length
    ? ' Quiet time is folded.'
    : ''}
  {#if shown.some(({ stretches }) => stretches.some(({ state }) => state === 'unknown'))}
    A dashed line marks a lost host that is not fenced yet, and what may still run on it.
  {/if}
</p>
