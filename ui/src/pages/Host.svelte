<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { columns } from '../model/board';
  import { duration, memory } from '../model/format';
  import { markOf } from '../model/marks';
  import { menu } from '../model/menu';
  import { remoteNodes } from '../model/remotes';
  import { resourcesOn } from '../model/resources';
  import { toHost, toResource } from '../model/route';
  import type { Evidence as Found, View } from '../model/types';
  import Evidence from '../parts/Evidence.svelte';
  import Fates from '../parts/Fates.svelte';
  import Mark from '../parts/Mark.svelte';
  import Past from '../parts/Past.svelte';
  import Remote from '../parts/Remote.svelte';

  let { view, name }: { view: View; name: string } = $props();
  let found = $state<Found | null>(null);
  const column = $derived(columns(view, []).find((one) => one.name === name));
  const host = $derived(column?.host);
  const remote = $derived(remoteNodes(view).find((node) => node.name === name));
  const others = $derived(resourcesOn(view, name));
  const past = $derived(view.past.filter((event) => event.about_host === name));
  /** The actions that are allowed now, except links to this page. */
  const items = $derived(
    menu(view, 'host', name)
      .flat()
      .filter((item) => !item.why && !item.href?.startsWith(toHost(name))),
  );
</script>

{#if column && host}
  <div class="answer-head bare">
    <h1>
      {#if column.isLost}<Mark mark="bad" label="lost" />{/if}{name} is {['standby', 'maintenance'].includes(host.state)
        ? 'in '
        : ''}{column.shown.word}
    </h1>
    <p>{cluster.sentence(host.reason)}</p>
    <div class="actions">
      {#each items as item (item.label)}
        {#if item.proposal}
          <button onclick={() => desk.choose(item)}>{item.label}</button>
        {:else}
          <a class="button" href={item.href}>{item.label}</a>
        {/if}
      {/each}
    </div>
  </div>
  <div class="split">
    <div>
      <section>
        <div class="head">
          <h2>What runs there</h2>
          <span>
            {column.rows.length}
            {column.rows.length === 1 ? 'machine' : 'machines'}, {memory(column.givenMib)}
          </span>
        </div>
        <ul class="rows fate">
          {#each column.rows as row (row.name)}
            <li data-name={row.name} data-kind="machine">
              <Mark mark={row.shown.mark} label={row.shown.word || 'runs'} />
              <a href={toResource(row.name)}>{row.name}</a>
              <span>{row.shown.word} {memory(row.machine.memory_mib)}</span>
            </li>
          {/each}
          {#each others as [id, resource] (id)}
            <li data-name={id} data-kind="resource">
              <Mark mark={markOf(resource.condition)} label={resource.state} />
              <a href={toResource(id)}>{id}</a>
              <span>{resource.state === 'Promoted' ? 'promoted, ' : ''}{resource.agent}</span>
            </li>
          {/each}
          {#if !column.rows.length && !others.length}<li><span></span><span>Nothing.</span></li>{/if}
        </ul>
      </section>
      <Past events={past} about={name} />
    </div>
    <div>
      <section>
        <div class="head"><h2>What it is</h2></div>
        <dl class="facts">
          <dt>Memory</dt>
          <dd>
            {memory(host.memory_mib) || 'not known'}{host.available_mib == null
              ? ''
              : `, ${memory(host.available_mib)} free`}
          </dd>
          <dt>CPU</dt>
          <dd>{host.cpu_percent == null ? 'not known' : `${host.cpu_percent} % busy`}</dd>
          <dt>Up</dt>
          <dd>{host.up_seconds == null ? 'not known' : duration(host.up_seconds)}</dd>
          {#if host.location}
            <dt>Stands</dt>
            <dd>{host.location}</dd>
          {/if}
        </dl>
      </section>
      <section id="fails">
        <div class="head"><h2>If it fails</h2></div>
        <Fates fates={found?.fate ?? []} />
      </section>
      <Evidence {name} bind:found />
    </div>
  </div>
{:else if remote}
  <div class="answer-head bare"><h1>{name}</h1></div>
  <Remote node={remote} />
  <Past events={past} about={name} />
{:else}
  <h1>There is no host {name}</h1>
{/if}
