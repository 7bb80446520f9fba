<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { menuBelow } from '../keys';
  import { lostHosts } from '../model/board';
  import { age, memory } from '../model/format';
  import { parse } from '../model/language';
  import { machineState, markOf, type Mark as Kind, type Shown } from '../model/marks';
  import { isBound } from '../model/menu';
  import { cloneOf, configured, deciding, namesInEvents, standing } from '../model/resources';
  import { toConsole, toEdit, toFence, toGuest, toMove, toResource } from '../model/route';
  import type { Explained, Standing, View, Would } from '../model/types';
  import Icon from '../parts/Icon.svelte';
  import Mark from '../parts/Mark.svelte';
  import ConstraintText from '../parts/ConstraintText.svelte';
  import Past from '../parts/Past.svelte';

  let { view, name }: { view: View; name: string } = $props();
  let explained = $state<Explained | null>(null);
  let error = $state('');

  const machine = $derived(view.machines[name]);
  const resource = $derived(view.resources[name]);
  const shown = $derived<Shown>(
    machine
      ? machineState(machine, lostHosts(view), !!view.about.waiting_for)
      : { mark: resource ? markOf(resource.condition) : ('unknown' as Kind), word: resource?.state ?? '' },
  );
  const places = $derived((machine ?? resource)?.hosts ?? []);
  const unclean = $derived(Object.keys(view.hosts).filter((host) => view.hosts[host]?.state === 'unclean'));
  /** A member moves with its group, and a clone runs on several hosts. */
  const canMove = $derived(!isBound(view, name));
  const isUnknown = $derived(machine?.state === 'unknown');
  /** The resource is on no host and has not failed, and the cluster is still working. */
  const isComing = $derived(
    machine?.state === 'starting' ||
      (machine?.condition === 'wrong' &&
        !machine.hosts.length &&
        !machine.next_host &&
        view.problems.some((one) => one.kind === 'waits' && one.resource === name)),
  );
  /** Only a VM whose definition the cluster keeps has one. */
  const definition = asked(
    () => (machine ? view.about.version : null),
    () => api.definition(name),
  );
  const isDown = $derived(!isUnknown && !isComing && (machine ?? resource)?.condition === 'wrong');
  const clone = $derived(cloneOf(view, name));
  const members = $derived(
    Object.entries(view.resources)
      .filter(([, one]) => one.parent === name)
      .sort(([, one], [, other]) => one.place - other.place),
  );
  const names = $derived(namesInEvents(view, name));
  const past = $derived(view.past.filter((event) => names.has(event.resource ?? '')));
  const hasConsole = $derived(desk.route.page === 'resource' && desk.route.hasConsole);
  /** The values that may change the answer. */
  const cause = $derived(
    JSON.stringify([view.about.version, places, shown, Object.values(view.hosts).map((one) => one.state)]),
  );

  $effect(() => {
    if (!cause) return;
    let isCurrent = true;
    api
      .explain(name)
      .then((found) => isCurrent && ([explained, error] = [found, '']))
      .catch((failed: Error) => isCurrent && (error = failed.message));
    return () => (isCurrent = false);
  });

  const head = $derived.by(() => {
    if (!machine && !resource) return `There is no ${name}`;
    if (isUnknown) return `${view.about.host} cannot tell whether ${name} runs`;
    if (shown.mayRun) return `${name} may still run on ${places.join(', ')}`;
    if (machine?.state === 'paused') return `${name} is paused on ${places.join(', ')}`;
    if (isComing) return `${name} is starting`;
    if (isDown) return `${name} is ${resource && resource.kind !== 'primitive' && places.length ? 'partly ' : ''}down`;
    if (places.length === 0) return `${name} does not run`;
    return `${name} ${resource?.state === 'Promoted' ? 'is promoted' : 'runs'} on ${places.join(', ')}`;
  });

  function reason(host: Standing): string {
    if (host.unavailable) return `${cluster.sentence(host.unavailable)}.`;
    const step = deciding(host);
    return step
      ? `${cluster.sentence(step.reason)}${/^[^#]/.test(step.source) && !step.reason.includes(step.source) ? ` (${step.source})` : ''}`
      : 'Nothing speaks for it or against it.';
  }

  function label(would: Would): string {
    const first = would.proposals[0];
    if (would.proposals.length > 1) return 'Do that';
    const labels: Partial<Record<string, string>> = {
      remove: 'Remove it',
      online: 'Online',
      start: 'Start',
      manage: 'Manage',
    };
    return labels[first?.change ?? ''] ?? 'Clean up';
  }
</script>

<div class="answer-head bare">
  <h1>
    {#if isDown}<Mark mark={shown.mark} label={shown.word} />{/if}{head}
  </h1>
  <p>
    {#if machine?.next_host}
      {#if places.length}It may still run on {places.join(', ')}.{/if}
      It starts on {machine.next_host} once Hafen knows that
      {#each unclean as host, at (host)}{at ? ' and ' : ''}<a href={toFence(host)}>{host} is off</a>{/each}.
    {:else if machine?.reason}{cluster.sentence(machine.reason)}
    {:else if machine?.since_ms}up for {age(machine.since_ms, cluster.now)}{/if}
  </p>
  {#if machine ?? resource}
    <div class="actions">
      {#if canMove}<a class="button" href={toMove(name)}>Move…</a>{/if}
      {#if clone}<a class="button" href={toResource(clone)}>All instances</a>
      {:else if shown.mark === 'off'}
        <button onclick={() => desk.propose({ change: 'start', resource: name })}>Start</button>
      {:else}
        <button onclick={() => desk.propose({ change: 'stop', resource: name })}>Stop…</button>
      {/if}
      {#if machine?.hosts.length}
        <a class="button" href={hasConsole ? toResource(name) : toConsole(name)}>Console</a>
      {/if}
      <a class="button" href={toEdit(configured(name))}>Edit…</a>
      <button data-name={name} data-kind={machine ? 'machine' : 'resource'} onclick={menuBelow} aria-label="More">
        <Icon name="more" />
      </button>
    </div>
  {/if}
</div>

{#if error}<p class="red" role="alert">{error}</p>{/if}
{#if machine && hasConsole}
  <section id="console">
    <iframe title="Console of {name}" src="/console.html?machine={encodeURIComponent(name)}"></iframe>
  </section>
{/if}
<div class="split">
  <div>
    {#each explained?.parts ?? [] as part (part.resource)}
      {const isPartDown = $derived(
        isDown && (view.machines[part.resource] ?? view.resources[part.resource])?.condition === 'wrong',
      )}
      <section id="why">
        <div class="head">
          <h2>
            {isUnknown
              ? 'What this host knows'
              : isPartDown || !part.running_on.length
                ? 'Why it does not run'
                : 'Why it runs here'}{part.resource === name ? '' : `: ${part.resource}`}
          </h2>
        </div>
        <p>{part.headline}</p>
        {#each part.because as because, at (at)}<p class="soft">{because}</p>{/each}
        <ul class="rows why">
          {#each part.hosts as host (host.host)}
            {const { mark, word } = $derived(standing(host, isPartDown))}
            <li>
              <Mark {mark} label={word} /><b>{host.host}</b>
              <span class={[{ red: mark === 'no' || mark === 'wait' }]}>{word}</span>
              <p>{reason(host)}</p>
              <details class="score">
                <summary aria-label="Score on {host.host}">{host.score ?? '–'}</summary>
                <ol>
                  {#each host.steps as step, at (at)}
                    <li><b>{step.value}</b> {step.reason} {step.source.startsWith('#') ? '' : step.source}</li>
                  {/each}
                </ol>
              </details>
            </li>
          {/each}
        </ul>
      </section>
    {/each}
    {#if explained?.would.length}
      <section>
        <div class="head">
          <h2>What would change that</h2>
          <span>each was tried out on a copy</span>
        </div>
        <ul class="rows would">
          {#each explained.would as would, at (at)}
            <li>
              <span>{cluster.sentence(would.outcome)} if {would.condition}. {would.side_effects}</span>
              {#if would.proposals.length}
                <button onclick={() => desk.propose(...would.proposals)}>{label(would)}</button>
              {/if}
            </li>
          {/each}
        </ul>
      </section>
    {/if}
    <section>
      <div class="head">
        <h2>Rules about it</h2>
        <a href={toEdit(clone ?? name)}>Add or change</a>
      </div>
      <ul class="rows would">
        {#each explained?.rules ?? [] as rule (rule.id)}
          <li>
            <ConstraintText words={parse(rule.text)} />
            <button onclick={() => desk.propose({ change: 'remove', id: rule.id })} aria-label="Remove {rule.id}">
              Remove
            </button>
          </li>
        {:else}
          <li><span>None.</span></li>
        {/each}
      </ul>
    </section>
    {#if explained?.definition}
      <section>
        <div class="head"><h2>Its definition</h2></div>
        <pre class="text">{explained.definition}</pre>
      </section>
    {/if}
  </div>
  <div>
    {#if members.length}
      <section>
        <div class="head"><h2>What it holds</h2></div>
        <ul class="rows fate">
          {#each members as [id, member] (id)}
            <li data-name={id} data-kind="resource">
              <Mark mark={markOf(member.condition)} label={member.state} /><a href={toResource(id)}>{id}</a>
              <span>{member.hosts.join(', ') || member.state}</span>
            </li>
          {/each}
        </ul>
      </section>
    {/if}
    {#if machine}
      <section>
        <div class="head">
          <h2>What it is</h2>
          <a href={toGuest(name)}>Change</a>
        </div>
        <dl class="facts">
          <dt>Memory</dt>
          <dd>
            {memory(machine.memory_mib) || 'not known'}{machine.used_mib == null
              ? ''
              : `, ${memory(machine.used_mib)} used by its process`}
          </dd>
          <dt>CPUs</dt>
          <dd>
            {machine.cpus ?? 'not known'}{machine.cpu_percent == null ? '' : `, ${machine.cpu_percent} % of one busy`}
          </dd>
          {#if definition.value}
            <dt>Disks</dt>
            <dd>{definition.value.disks.map(({ path }) => path).join(', ') || 'none'}</dd>
            <dt>Networks</dt>
            <dd>{definition.value.networks.join(', ') || 'none'}</dd>
          {/if}
          <dt>Moves</dt>
          <dd>{machine.live_migration ? 'live' : 'with a restart'}</dd>
        </dl>
      </section>
    {/if}
    <Past events={past} about={configured(name)} />
  </div>
</div>
