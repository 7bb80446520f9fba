<script lang="ts">
  import { ticks } from '../model/checks';
  import { buttonFor, withoutCommands } from '../model/fixes';
  import { clock, duration } from '../model/format';
  import type { Schemas } from '../model/types';
  import Coded from './Coded.svelte';
  import Fix from './Fix.svelte';

  /** The time from the failure of each host until its last VM runs again, as bars on one scale. */
  let { recoveries }: { recoveries: readonly Schemas['Recovery'][] } = $props();
  const PHASES: Record<string, string> = { detection: 'Detection', fencing: 'Fencing', start: 'Start', other: 'Other' };
  const marks = $derived(ticks(Math.max(0, ...recoveries.map((one) => one.expected_ms))));
  const percent = (ms: number) => ms / 10 / (marks.at(-1) ?? 1);

  function source(part: Schemas['PartOfRecovery']): string {
    if (part.tested_at_ms != null) return `Selftest, ${clock(part.tested_at_ms, Date.now())}`;
    return part.is_seen ? 'Measured' : 'Timeout';
  }

  function summary(one: Schemas['Recovery']): string {
    if (one.ends_quorum) return 'Quorum would be lost, so nothing restarts';
    if (!one.last) return 'Nothing to restart';
    const [expected, worst] = [one.expected_ms, one.worst_ms].map((ms) => duration(ms / 1000));
    return `${expected === worst ? `within ${worst}` : `${expected}, at worst ${worst}`}; ${one.last} is last`;
  }
</script>

<p class="legend">
  {#each Object.entries(PHASES) as [phase, text] (phase)}<span><i class="{phase} seen"></i>{text}</span>{/each}
  <span><i class="other"></i>Not measured; the timeout is assumed</span>
</p>
{#each recoveries as one (one.host)}
  <details class="recovery">
    <summary>
      <b>{one.host}</b>
      <span class={one.ends_quorum ? 'red' : 'soft'}>{summary(one)}</span>
      <span class="bar" aria-hidden="true">
        {#each one.parts as part, at (at)}
          <i class={[part.phase, { seen: part.is_seen }]} style:width="{percent(part.duration_ms)}%"></i>
        {/each}
      </span>
    </summary>
    {#if one.parts.length}
      <table class="data">
        <thead><tr><th>Phase</th><th>Step</th><th>Source</th><th class="number">Time</th></tr></thead>
        <tbody>
          {#each one.parts as part, at (at)}
            <tr>
              <td>{PHASES[part.phase]}</td>
              <td>{part.what}</td>
              <td>{source(part)}</td>
              <td class="number">{(part.duration_ms / 1000).toFixed(1)} s</td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
    {#if one.advice}
      {const prose = $derived(buttonFor(one.remedy) ? withoutCommands(one.advice).prose : '')}
      <p class="advice"><span><Coded text={prose || one.advice} /></span><Fix remedy={one.remedy} /></p>
    {/if}
    {#each one.gaps as gap, at (at)}<p class="advice soft">Not included: {gap}.</p>{/each}
    {#each one.measured ?? [] as text, at (at)}<p class="advice soft">{text}</p>{/each}
  </details>
{/each}
<div class="scale" aria-hidden="true">
  {#each marks as seconds (seconds)}<span>{seconds} s</span>{/each}
</div>

<style>
  .legend {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--s3);
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
  }
  i {
    --fill: var(--line-strong);
    min-width: 2px;
    border: 1px solid var(--fill);
    background: repeating-linear-gradient(135deg, var(--fill) 0 1.5px, transparent 1.5px 4px);
  }
  .legend i {
    display: inline-block;
    width: 10px;
    height: 10px;
    margin-right: 5px;
  }
  .detection {
    --fill: var(--blue-fill);
  }
  .fencing {
    --fill: var(--amber-fill);
  }
  .start {
    --fill: var(--green-fill);
  }
  .seen {
    background: var(--fill);
  }
  summary {
    padding: 10px 0 var(--s1);
    border: 0;
    cursor: pointer;
  }
  .bar {
    display: flex;
    height: 12px;
    margin-top: var(--s1);
    background: var(--sunk);
  }
  .advice {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: var(--s3);
    margin: var(--s2) 0;
    overflow-wrap: anywhere;
  }
  .scale {
    display: flex;
    justify-content: space-between;
    margin-top: var(--s1);
    border-top: 1px solid var(--line-strong);
    color: var(--ink-3);
    font: var(--t-small) var(--sans);
  }
  .scale span {
    display: flex;
    justify-content: center;
    width: 1px;
    padding-top: 5px;
    background: linear-gradient(var(--line-strong) 4px, transparent 0);
    white-space: nowrap;
  }
  .scale :first-child {
    justify-content: flex-start;
  }
  .scale :last-child {
    justify-content: flex-end;
  }
</style>
