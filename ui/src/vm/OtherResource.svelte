<script lang="ts">
  import { actions } from '../actions.svelte';
  import { actionFor } from '../model/action';
  import { lostHosts } from '../model/board';
  import { isBound } from '../model/menu';
  import { cloneOf, configured, type Situation } from '../model/resources';
  import { toHost, toResource, type ResourceTab } from '../model/route';
  import { toneOf, type Tone } from '../model/tone';
  import type { Resource, View } from '../model/types';
  import Activity from '../parts/Activity.svelte';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import Problems from '../parts/Problems.svelte';
  import State from '../parts/State.svelte';
  import Configuration from './Configuration.svelte';
  import MoreButton from './MoreButton.svelte';
  import OpenTasks from './OpenTasks.svelte';
  import Placement from './Placement.svelte';
  import ResourceTabs from './ResourceTabs.svelte';

  /** The page of a group, a clone, a bundle, or a primitive that is no VM. */
  let { view, name, resource, tab }: { view: View; name: string; resource: Resource; tab: ResourceTab } = $props();
  const TABS: readonly ResourceTab[] = ['summary', 'placement', 'events', 'configuration'];
  const KINDS: Record<string, string> = { primitive: 'Resource', group: 'Group', clone: 'Clone', bundle: 'Bundle' };
  const current = $derived(TABS.includes(tab) ? tab : 'summary');
  const lost = $derived(lostHosts(view));
  const clone = $derived(cloneOf(view, name));
  const members = $derived(
    Object.entries(view.resources)
      .filter(([, one]) => one.parent === name)
      .sort(([, one], [, other]) => one.place - other.place),
  );

  function situationOf({ hosts, condition }: Resource): Situation {
    if (hosts.some((host) => lost.has(host)) || (!view.about.quorate && hosts.length === 0)) return 'unknown';
    if (condition === 'wrong') return 'down';
    return condition === 'idle' && hosts.length === 0 ? 'stopped' : 'running';
  }

  function stateOf(one: Resource): { tone: Tone; text: string } {
    const situation = situationOf(one);
    if (situation === 'unknown') return { tone: 'warning', text: 'Unknown' };
    const isPartly = situation === 'down' && one.kind !== 'primitive' && one.hosts.length > 0;
    return { tone: toneOf(one.condition), text: isPartly ? 'Partly down' : one.state };
  }

  const situation = $derived(situationOf(resource));
</script>

{#snippet hostsOf(one: Resource)}
  {#each one.hosts as host, at (at)}{at ? ', ' : ''}<a href={toHost(host)}>{host}</a>{/each}
{/snippet}

{#snippet buttons()}
  {#if clone}<a class="button" href={toResource(clone)}>All instances</a>
  {:else if situation === 'stopped'}
    <button class="main" onclick={() => actions.open(actionFor({ change: 'start', resource: name }))}>
      <Icon name="play" />Start
    </button>
  {:else}
    <button onclick={() => actions.open(actionFor({ change: 'stop', resource: name }))}>
      <Icon name="power" />Stop
    </button>
    {#if !isBound(view, name)}
      <button onclick={() => actions.open({ kind: 'migrate', vms: [name] })}><Icon name="migrate" />Migrate</button>
    {/if}
  {/if}
  <MoreButton {name} kind="resource" />
{/snippet}

<Page title={name} actions={buttons}>
  {#snippet state()}<State {...stateOf(resource)} />{/snippet}
  {#snippet facts()}
    <span>{KINDS[resource.kind]} <code>{resource.agent}</code></span>
    {#if resource.hosts.length}
      <span class="where">
        {situation === 'unknown' ? 'Last seen on' : situation === 'down' ? 'On' : 'Running on'}
        {@render hostsOf(resource)}
      </span>
    {/if}
    {#if resource.parent}<span>Part of <a href={toResource(resource.parent)}>{resource.parent}</a></span>{/if}
  {/snippet}

  <ResourceTabs {name} tab={current} among={TABS} />
  <OpenTasks name={configured(name)} />
  {#if current === 'summary'}
    <Problems {view} about={configured(name)} />
    {#if members.length}
      <Card title={resource.kind === 'group' ? 'Members' : 'Instances'}>
        <table class="data">
          <thead><tr><th>Name</th><th>State</th><th>Host</th><th>Agent</th></tr></thead>
          <tbody>
            {#each members as [id, member] (id)}
              <tr data-name={id} data-kind="resource">
                <th scope="row"><a href={toResource(id)}>{id}</a></th>
                <td><State {...stateOf(member)} /></td>
                <td>{@render hostsOf(member)}</td>
                <td><code>{member.agent}</code></td>
              </tr>
            {/each}
          </tbody>
        </table>
      </Card>
    {/if}
    <Placement {view} {name} {situation} parts={situation === 'down' ? ['scores', 'rules'] : ['rules']} />
    <Card title="Activity"><Activity {view} about={name} limit={8} /></Card>
  {:else if current === 'placement'}
    <Placement {view} {name} {situation} parts={['scores', 'rules']} />
  {:else if current === 'events'}
    <Card title="Events"><Activity {view} about={name} limit={100} /></Card>
  {:else}
    <Configuration {view} {name} />
  {/if}
</Page>

<style>
  code {
    overflow-wrap: anywhere;
  }
</style>
