<script lang="ts">
  import { actions } from '../actions.svelte';
  import { cluster } from '../cluster.svelte';
  import { actionFor, POWER_VERBS, type PowerAction } from '../model/action';
  import { age } from '../model/format';
  import { configured } from '../model/resources';
  import { RESOURCE_TABS, toConsole, toGuest, toHost, type ResourceTab } from '../model/route';
  import type { Machine, View } from '../model/types';
  import { vmState } from '../model/vm';
  import Activity from '../parts/Activity.svelte';
  import Card from '../parts/Card.svelte';
  import Icon, { type IconName } from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import Problems from '../parts/Problems.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import Backups from './Backups.svelte';
  import Configuration from './Configuration.svelte';
  import DeviceLists from './DeviceLists.svelte';
  import { vmFacts } from './facts.svelte';
  import Hardware from './Hardware.svelte';
  import Lifecycle from './Lifecycle.svelte';
  import MoreButton from './MoreButton.svelte';
  import OpenTasks from './OpenTasks.svelte';
  import Placement from './Placement.svelte';
  import ResourceTabs from './ResourceTabs.svelte';
  import Snapshots from './Snapshots.svelte';
  import Summary from './Summary.svelte';
  import Tags from './Tags.svelte';

  let { view, name, vm, tab }: { view: View; name: string; vm: Machine; tab: ResourceTab } = $props();
  const id = $derived(configured(name));
  const loaded = vmFacts(
    () => id,
    () => view,
    () => vm,
  );
  const details = $derived(loaded.details);
  const shown = $derived(vmState(view, vm));
  const isStopped = $derived(shown.situation === 'stopped');
  const isTemplate = $derived(isStopped && !!vm.template);
  const tabs = $derived(RESOURCE_TABS.filter((one) => !isTemplate || one !== 'console'));
  let hasDevices = $state(false);
  const address = $derived(loaded.guest.value?.addresses[0]?.address);
  /** Only Hafen's own agents can press a VM's buttons. */
  const hasButtons = $derived(details?.hypervisor !== null);
</script>

{#snippet power(action: PowerAction, icon: IconName | null, isPossible = true)}
  <button
    class={{ main: action === 'start' || action === 'resume' }}
    disabled={!isPossible}
    onclick={() => actions.open({ kind: 'power', vm: id, action })}
  >
    {#if icon}<Icon name={icon} />{/if}{POWER_VERBS[action]}
  </button>
{/snippet}

{#snippet buttons()}
  {#if isTemplate}
    <a class="button main" href="{toGuest(id)}#clone"><Icon name="plus" />Clone…</a>
    <a class="button" href="{toGuest(id)}#convert">Convert to VM…</a>
  {:else if isStopped}
    {@render power('start', 'play')}
  {:else}
    {#if vm.state === 'paused'}{@render power('resume', 'play', hasButtons)}{/if}
    <a class="button" href={toConsole(name)}><Icon name="console" />Console</a>
    {@render power('shutdown', 'power')}
    {@render power('reboot', 'reboot', hasButtons && vm.state === 'running')}
    {@render power('force-off', null, hasButtons && vm.hosts.length > 0 && shown.situation !== 'unknown')}
    <button onclick={() => actions.open({ kind: 'migrate', vms: [id] })}><Icon name="migrate" />Migrate</button>
  {/if}
  <MoreButton {name} kind="machine" />
{/snippet}

<Page title={name} actions={buttons}>
  {#snippet state()}<State tone={shown.tone} text={shown.text} />{/snippet}
  {#snippet facts()}
    {#if vm.hosts.length}
      <span class="where">
        {shown.where}
        {#each vm.hosts as host, at (host)}{at ? ', ' : ''}<a href={toHost(host)}>{host}</a>{/each}
      </span>
    {:else if shown.situation !== 'unknown'}<span class="where">Not on any host</span>{/if}
    {#if vm.since_ms && shown.situation === 'running' && vm.hosts.length}
      <span>Up {age(vm.since_ms, cluster.now)}</span>
    {/if}
    {#if address}<code class="address">{address}</code>{/if}
    {#if details?.tags.length}<Tags tags={details.tags} />{/if}
  {/snippet}

  <ResourceTabs {name} {tab} among={tabs} />
  <OpenTasks name={id} migratesTo={vm.state === 'migrating' ? details?.migrates_to : null} />
  {#if details?.pending_restart && (tab === 'summary' || tab === 'hardware')}
    <div class="notice tone-warning actions">
      <p><b>Restart needed.</b> At its next start, {name} will {details.pending_restart}. A reboot is not enough.</p>
      <button onclick={() => actions.open(actionFor({ change: 'restart', resource: id }))}>Restart…</button>
    </div>
  {/if}

  {#if tab === 'summary'}
    <Problems {view} about={id} />
    <Summary {view} {name} {vm} {loaded} situation={shown.situation} />
  {:else if tab === 'console'}
    {#if isTemplate}
      <p class="notice">{name} is a template, so it has no console.</p>
    {:else if isStopped}
      <p class="notice">{name} is stopped. Start it to use its console.</p>
    {:else}
      <section id="console" aria-label="Console">
        <iframe title="Console of {name}" src="/console.html?machine={encodeURIComponent(name)}"></iframe>
      </section>
    {/if}
  {:else if tab === 'hardware'}
    {#if details}
      <Hardware {view} name={id} {details} sizes={loaded.sizes} isActive={!isStopped} />
      {#if details.has_definition}
        <DeviceLists {view} name={id} {vm} offersRestart={!details.pending_restart} bind:isShown={hasDevices} />
      {/if}
      <Lifecycle {view} name={id} {details} isActive={!isStopped} isInPlace={hasDevices} />
    {:else}<Waiting on={loaded.request} what="hardware" />{/if}
  {:else if tab === 'snapshots'}<Snapshots {view} name={id} />
  {:else if tab === 'backups'}<Backups {view} name={id} />
  {:else if tab === 'placement'}
    <Placement {view} {name} situation={shown.situation} parts={['scores', 'rules']} />
  {:else if tab === 'events'}
    <Card title="Events"><Activity {view} about={id} limit={100} /></Card>
  {:else}
    <Configuration {view} {name} hasDefinition={!!details?.has_definition} />
  {/if}
</Page>

<style>
  .address {
    color: var(--ink);
    user-select: all;
  }
  .notice > p {
    flex: 1 1 260px;
  }
  iframe {
    display: block;
    width: 100%;
    height: max(420px, 100vh - var(--top) - var(--foot) - 210px);
    border: 1px solid var(--line-strong);
    border-radius: var(--radius-card);
  }
</style>
