<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import Choice from '../forms/Choice.svelte';
  import { clock, duration, names } from '../model/format';
  import { touched } from '../model/past';
  import { namesInEvents } from '../model/resources';
  import { toHistory, type Route } from '../model/route';
  import { lanes, stories, type Story } from '../model/timeline';
  import type { Happening, View } from '../model/types';
  import Lanes from '../parts/Lanes.svelte';
  import Mark from '../parts/Mark.svelte';
  import PastChanges from '../parts/PastChanges.svelte';
  import PastPlan from '../parts/PastPlan.svelte';
  import Waiting from '../parts/Waiting.svelte';

  let { view, route }: { view: View; route: Extract<Route, { page: 'history' }> } = $props();
  const HOUR_MS = 3_600_000;
  const [STORIES_SHOWN, CHAIN_SHOWN] = [30, 60];
  /** The end of the lanes moves on with each event. */
  const log = asked(
    () => ({ host: route.host, newest: view.past[0]?.number }),
    async ({ host }) => ({ ...(await api.events(host)), now: Date.now() }),
    200,
  );
  const changes = asked(() => view.about.version, api.history);
  const all = $derived(log.value?.events ?? []);
  const from = $derived(Math.max(route.from, all[0]?.wall_ms ?? 0));
  const to = $derived(route.to || Math.max(log.value?.now ?? 0, (all.at(-1)?.wall_ms ?? 0) + 1000));
  const events = $derived(all.filter(({ wall_ms: ms }) => ms >= from && ms <= to));
  const meant = $derived(namesInEvents(view, route.about));
  const isMeant = (event: Happening) =>
    !route.about || meant.has(event.resource ?? '') || event.about_host === route.about;
  const isBad = ({ first, chain }: Story) =>
    first.kind === 'host-lost' || [first, ...chain].some((one) => one.has_failed);
  const matching = $derived(stories(events).filter(({ first, chain }) => [first, ...chain].some(isMeant)));
  const chosen = $derived(
    matching.find(({ first }) => first.number === route.story) ??
      matching.find(isBad) ??
      matching.find(({ plans }) => plans.length),
  );
  const drawn = $derived(
    lanes(all, from, to).filter(
      ({ name, isHost }) => !route.about || isHost || meant.has(name) || route.about in view.hosts,
    ),
  );
  let shown = $state(STORIES_SHOWN);
  let isOpen = $state(false);
  let planNumber = $state(0);
  const plan = $derived(chosen?.plans.find(({ number }) => number === planNumber) ?? chosen?.plans[0]);

  const sum = $derived.by(() => {
    const each = (found: (string | null | undefined | false)[]) =>
      names([...new Set(found.flatMap((one) => one || []))], 4);
    const lost = each(events.map((one) => one.kind === 'host-lost' && one.about_host));
    const failed = each(events.map((one) => one.has_failed && one.resource));
    const since = `Since ${clock(from, cluster.now)}`;
    return `${since}: ${[lost && `lost ${lost}`, failed && `failures of ${failed}`].filter(Boolean).join('; ') || 'no host was lost, and nothing failed'}.`;
  });

  const go = (change: Partial<typeof route>) => desk.go(toHistory({ ...route, ...change }));
  const local = (ms: number) =>
    ms ? new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16) : '';

  function headline({ kind, text, cause, version }: Happening): string {
    if (kind !== 'change') return cluster.sentence(kind === 'plan' ? cause : text);
    const objects = changes.value?.find((one) => one.version === version)?.objects ?? [];
    return `${cause.split(':')[0]}: ${names(touched(objects), 3) || text}`;
  }
</script>

<div class="answer-head">
  <h1>What happened{route.about ? ` to ${route.about}` : ''}</h1>
  {#if log.value}<p>{sum}</p>{/if}
</div>
<div class="sentence">
  <button onclick={() => go({ from: Date.now() - HOUR_MS, to: 0 })}>Last hour</button>
  <button onclick={() => go({ from: Date.now() - 24 * HOUR_MS, to: 0 })}>Last 24 hours</button>
  <button onclick={() => go({ from: 0, to: 0, about: '' })}>Everything</button>
  {#each ['from', 'to'] as const as end (end)}
    <label>
      {end}
      <input
        type="datetime-local"
        value={local(route[end])}
        onchange={(event) => go({ [end]: new Date(event.currentTarget.value).getTime() || 0 })}
      />
    </label>
  {/each}
  as seen by <Choice
    label="Whose log"
    value={log.value?.host ?? route.host}
    among={Object.keys(view.hosts)}
    choose={(host) => go({ host, story: 0 })}
  />
</div>
<Waiting on={log} />
{#if drawn.length}<Lanes
    lanes={drawn}
    {to}
    changes={events.flatMap((one) => (one.kind === 'change' ? one.wall_ms : []))}
  />{/if}
<div class="split apart">
  <div>
    <section>
      <div class="head">
        <h2>What led to what</h2>
        <span>the newest first</span>
      </div>
      {#each matching.slice(0, shown) as story (story.first.number)}
        {const { first, chain } = $derived(story)}
        <div class="story">
          <Mark
            mark={isBad(story) ? 'bad' : first.kind === 'change' ? 'change' : 'run'}
            label={isBad(story) ? 'failure' : first.kind}
          />
          <time>{clock(first.wall_ms, cluster.now)}</time>
          <button
            class="link"
            aria-expanded={story === chosen}
            onclick={() => desk.go(toHistory({ ...route, story: first.number }), true, false)}
          >
            {headline(first)}
          </button>
          <span class="soft">
            {chain.length ? duration(((chain.at(-1)?.wall_ms ?? 0) - first.wall_ms) / 1000) : ''}
          </span>
          {#if story === chosen}
            <ol class="chain">
              {#each chain.slice(0, CHAIN_SHOWN) as event (event.number)}
                <li>
                  <span>{((event.wall_ms - first.wall_ms) / 1000).toFixed(1)} s</span><span
                    class={[{ red: event.has_failed }]}
                  >
                    {cluster.sentence(event.text)}
                  </span>
                </li>
              {:else}<li><span></span><span>Nothing followed from it.</span></li>{/each}
              {#if chain.length > CHAIN_SHOWN}<li>
                  <span></span><span>and {chain.length - CHAIN_SHOWN} more</span>
                </li>{/if}
            </ol>
          {/if}
        </div>
      {/each}
      {#if matching.length > shown}<button class="quiet" onclick={() => (shown += STORIES_SHOWN)}>
          Show older ones
        </button>{/if}
      <details bind:open={isOpen}>
        <summary>All {events.filter(isMeant).length} events</summary>
        <ul class="rows log">
          {#each isOpen ? events.filter(isMeant).reverse() : [] as event (event.number)}
            <li>
              <time datetime={new Date(event.wall_ms).toISOString()}>{clock(event.wall_ms, cluster.now)}</time>
              <span>
                {cluster.sentence(event.text)}
                {#if event.cause}<small>{cluster.timed(event.cause)}</small>{/if}
              </span>
            </li>
          {/each}
        </ul>
      </details>
    </section>
    <PastChanges {changes} />
  </div>
  <div>
    {#if chosen && chosen.plans.length > 1}
      <div class="sentence">
        It took {chosen.plans.length} plans. Show <Choice
          label="Plan"
          value={String(plan?.number)}
          among={Object.fromEntries(
            chosen.plans.map((one) => [one.number, `plan ${one.transition}, at ${clock(one.wall_ms, cluster.now)}`]),
          )}
          choose={(number) => (planNumber = Number(number))}
        />
      </div>
    {/if}
    {#each plan ? [plan] : [] as event (`${event.host} ${event.number}`)}<PastPlan
        {event}
        isFailure={!!chosen && isBad(chosen)}
      />{/each}
    {#if chosen && !chosen.plans.length}<p class="soft">
        {log.value?.host} has made no plan for this. Plans are in the log of the host that coordinated then.
      </p>{/if}
  </div>
</div>
