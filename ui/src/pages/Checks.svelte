<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { clock, duration, memory } from '../model/format';
  import { toFence } from '../model/route';
  import type { View } from '../model/types';
  import Coded from '../parts/Coded.svelte';
  import DeviceTest from '../parts/DeviceTest.svelte';
  import Findings from '../parts/Findings.svelte';
  import Fix from '../parts/Fix.svelte';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';
  import Waiting from '../parts/Waiting.svelte';

  let { view }: { view: View } = $props();
  let round = $state(0);
  const basis = () => [round, view.about.version, Object.values(view.hosts).map(({ state }) => state)];
  const findings = asked(basis, api.findings);
  const capacity = asked(basis, api.capacity);
  const recovery = asked(basis, api.recovery);
  const parts = [findings, capacity, recovery];

  const all = $derived([...(findings.value ?? []), ...(capacity.value?.findings ?? [])]);
  const count = (level: string) => all.filter((one) => one.level === level).length;
  const longest = $derived(Math.max(0, ...(recovery.value ?? []).map((one) => one.expected_ms)));
  const head = $derived.by(() => {
    const some = (number: number, noun: string) => `${number} ${noun}${number > 1 ? 's' : ''}`;
    if (count('error')) return `${some(count('error'), 'error')}: the cluster does not work as it should`;
    if (count('warning')) return `${some(count('warning'), 'warning')}: it may not survive every failure`;
    if (parts.some((one) => one.isWaiting)) return 'Would we survive the next failure?';
    return parts.some((one) => one.error)
      ? 'Not everything could be checked'
      : `No errors and no warnings${count('advice') ? ', but some advice' : ''}`;
  });
</script>

<div class="answer-head bare">
  <h1>{head}</h1>
  <div class="actions">
    <button disabled={parts.some((one) => one.isWaiting)} onclick={() => (round += 1)}>
      <Icon name="sync" />Check again
    </button>
  </div>
</div>
<div class="split even">
  <div>
    <section>
      <div class="head">
        <h2>Findings</h2>
        <span>as hafen check on {view.about.host}</span>
      </div>
      <Waiting on={findings} />
      <Findings findings={all.filter(({ level }) => level !== 'ok')} />
      {#if count('ok')}
        <details>
          <summary>{count('ok')} checks passed</summary>
          <Findings findings={all.filter(({ level }) => level === 'ok')} />
        </details>
      {/if}
    </section>
    <section>
      <div class="head">
        <h2>Capacity</h2>
        <span>given to machines, of what a host has</span>
      </div>
      <Waiting on={capacity} />
      {#if capacity.value}
        {const { hosts_lost: lost, hosts, findings: lacks } = $derived(capacity.value)}
        <p>
          {lacks.length ? 'Not everything is sure of' : 'All machines have'} a place after the loss of any {lost === 1
            ? 'one host'
            : `${lost} hosts`}.
        </p>
        <ul class="rows signs">
          {#each hosts as one (one.host)}
            <li>
              <b>{one.host}</b><span>
                {memory(one.memory_mib)} of {memory(one.total_memory_mib) || 'unknown memory'}, {one.cpus} of {one.total_cpus ??
                  'unknown'} CPUs
              </span>
            </li>
          {/each}
        </ul>
      {/if}
    </section>
  </div>
  <div>
    <section>
      <div class="head">
        <h2>Time until all runs again</h2>
        <span>after the loss of a host</span>
      </div>
      <Waiting on={recovery} />
      {#each recovery.value ?? [] as one (one.host)}
        <details class="budget">
          <summary>
            <b>{one.host}</b>
            <span>
              {one.last
                ? `${duration(one.expected_ms / 1000)}, at worst ${duration(one.worst_ms / 1000)}; ${one.last} is last`
                : one.ends_quorum
                  ? 'its loss would end quorum: nothing would start again'
                  : 'has nothing that would start elsewhere'}
            </span>
            <span class="parts" aria-hidden="true">
              {#each one.parts as part, at (at)}<i
                  class={[{ seen: part.is_seen }]}
                  style:width="{(100 * part.duration_ms) / longest}%"
                ></i>{/each}
            </span>
          </summary>
          <ul class="rows log">
            {#each one.parts as part, at (at)}
              <li>
                <span>{(part.duration_ms / 1000).toFixed(1)} s</span><span>
                  {part.what} ({part.is_seen ? 'measured' : 'allowed'})
                </span>
              </li>
            {/each}
          </ul>
          {#if one.advice}<p class="step"><Coded text={one.advice} /> <Fix remedy={one.remedy} /></p>{/if}
          {#each one.gaps as gap, at (at)}<p class="step soft">Not counted: {gap}.</p>{/each}
        </details>
      {/each}
    </section>
    <section>
      <div class="head">
        <h2>Fence drills</h2>
        <span>the last fencing of each host</span>
      </div>
      <ul class="rows findings">
        {#each recovery.value ?? [] as { host, fenced } (host)}
          <li>
            <Mark mark={fenced ? (fenced.succeeded ? 'yes' : 'bad') : 'unknown'} />
            <div>
              <b>{host}</b>
              <p>
                {fenced
                  ? `${clock(fenced.began_ms, cluster.now)}: ${cluster.timed(fenced.text)}`
                  : 'No fencing is on record.'}
              </p>
            </div>
            <a class="button" href={toFence(host, true)} aria-label="Drill {host}">Drill…</a>
          </li>
        {/each}
      </ul>
    </section>
    <DeviceTest />
  </div>
</div>
