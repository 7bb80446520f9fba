<script lang="ts">
  import AlertForm from '../admin/AlertForm.svelte';
  import AlertTest from '../admin/AlertTest.svelte';
  import { review } from '../admin/reviewed';
  import { alerts } from '../api/admin';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { KINDS, targetState, type Target } from '../model/alerts';
  import { clock, names } from '../model/format';
  import { toEdit } from '../model/route';
  import type { Schemas, View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Icon from '../parts/Icon.svelte';
  import Page from '../parts/Page.svelte';
  import State from '../parts/State.svelte';
  import Unavailable from '../parts/Unavailable.svelte';
  import Waiting from '../parts/Waiting.svelte';

  let { view }: { view: View } = $props();
  const REFRESH_MS = 15_000;
  const RESULTS = {
    sent: { tone: 'good', text: 'Sent' },
    failed: { tone: 'warning', text: 'Failed' },
    dropped: { tone: 'bad', text: 'Dropped' },
  } as const;
  const found = asked(() => [view.about.version, Math.floor(cluster.now / REFRESH_MS)], alerts.list);
  const targets = $derived(found.value?.targets ?? []);
  const recent = asked(
    () => (found.value ? targets.map((one) => [one.delivered_ms, one.waiting, one.error]) : null),
    alerts.deliveries,
  );
  let form = $state.raw<{ old?: Target } | null>(null);
  let test = $state.raw<{ name: string } | null>(null);

  const summary = $derived.by(() => {
    const enabled = targets.filter((one) => one.enabled);
    const failing = enabled.filter((one) => one.error).length;
    if (failing) return { tone: 'bad', text: `${failing} of ${enabled.length} failing` } as const;
    return enabled.length
      ? ({ tone: 'good', text: `${enabled.length} enabled` } as const)
      : ({ tone: 'warning', text: 'No target enabled' } as const);
  });

  function change(verb: string, done: string, alert: Schemas['AlertChange']): void {
    review({
      title: `${verb} ${alert.name}`,
      verb,
      isDangerous: alert.do === 'remove',
      preview: () => alerts.preview(alert),
      run: (seen) => alerts.apply(alert, seen).then(() => `${alert.name} was ${done}.`),
      onaccepted: () => ((test = null), found.retry()),
    });
  }

  const toggle = ({ name, enabled }: Target) =>
    change(enabled ? 'Disable' : 'Enable', enabled ? 'disabled' : 'enabled', { do: 'enable', name, enabled: !enabled });
</script>

{#snippet status()}{#if found.value}<State {...summary} />{/if}{/snippet}

<Page title="Alerts" state={status}>
  {#snippet facts()}Hafen sends one message when something fails, and one when it is resolved.{/snippet}
  {#snippet actions()}
    {#if found.value?.may_change}
      <button class={{ main: !form }} onclick={() => (form = {})}><Icon name="plus" />Add target</button>
    {/if}
  {/snippet}
  <Unavailable on={found} what="alerts" role="Viewer" />
  {#if form}
    {#key form}<AlertForm old={form.old} taken={targets.map(({ name }) => name)} close={() => (form = null)} />{/key}
  {/if}
  {#if found.value}
    {const { may_change: mayChange, undelivered } = $derived(found.value)}
    <Card title="Targets">
      {#if targets.length}
        <table class="data stacked">
          <thead>
            <tr>
              <th>Name</th><th>State</th><th>Type</th><th>Destination</th><th>Last delivery</th>
              {#if mayChange}<th><span class="visually-hidden">Actions</span></th>{/if}
            </tr>
          </thead>
          <tbody>
            {#each targets as target (target.name)}
              {const { name, settings, enabled } = $derived(target)}
              <tr>
                <th scope="row">{name}</th>
                <td><State {...targetState(target)} /></td>
                <td data-label="Type">{settings ? KINDS[settings.kind].name : 'Unknown'}</td>
                <td class="wraps">
                  {target.destination}
                  {#if target.error}<p class="red"><Coded text={target.error} /></p>{/if}
                </td>
                <td data-label="Last delivery">
                  {target.delivered_ms ? clock(target.delivered_ms, cluster.now) : 'None'}
                </td>
                {#if mayChange}
                  <td class="row-actions">
                    {#if settings}
                      <button aria-label="Test {name}" onclick={() => (test = { name })}>Test</button>
                      <button aria-label="Edit {name}" onclick={() => (form = { old: target })}>Edit</button>
                    {:else}<a class="button" aria-label="Edit {name}" href={toEdit(name)}>Edit</a>{/if}
                    <button aria-label="{enabled ? 'Disable' : 'Enable'} {name}" onclick={() => toggle(target)}>
                      {enabled ? 'Disable' : 'Enable'}
                    </button>
                    <button
                      aria-label="Remove {name}"
                      onclick={() => change('Remove', 'removed', { do: 'remove', name })}
                    >
                      Remove
                    </button>
                  </td>
                {/if}
              </tr>
            {/each}
          </tbody>
        </table>
      {:else}
        <div class="no-rows">
          <Icon name="alert" /><b>No alert targets</b>
          <p>A target notifies you by mail, webhook or command when a host or VM fails.</p>
        </div>
      {/if}
      {#if !mayChange}<p class="footnote">Only an administrator can change and test targets.</p>{/if}
    </Card>
    {#if test}{#key test}<AlertTest {view} target={test.name} close={() => (test = null)} />{/key}{/if}
    {#if undelivered.length}
      <Card title="Undelivered alerts" tone="warning">
        <table class="data stacked">
          <thead><tr><th>Time</th><th>Alert</th><th>Waiting for</th></tr></thead>
          <tbody>
            {#each undelivered as alert, at (at)}
              <tr>
                <td>{clock(alert.at_ms, cluster.now)}</td>
                <td class="wraps">
                  <details class="help">
                    <summary>{alert.subject}</summary>
                    <pre class="text">{alert.body}</pre>
                  </details>
                </td>
                <td data-label="Waiting for">{names(alert.targets)}</td>
              </tr>
            {/each}
          </tbody>
        </table>
        <p class="footnote">Hafen retries each alert for 24 hours.</p>
      </Card>
    {/if}
    <Card title="Recent alerts">
      <Waiting on={recent} what="recent alerts" />
      {#if recent.value?.deliveries.length}
        <table class="data stacked">
          <thead><tr><th>Time</th><th>Result</th><th>Target</th><th>Sent from</th><th>Event</th></tr></thead>
          <tbody>
            {#each recent.value.deliveries as one, at (at)}
              <tr>
                <td>{clock(one.at_ms, cluster.now)}</td>
                <td><State {...RESULTS[one.result]} /></td>
                <td data-label="Target">{one.target}</td>
                <td data-label="Sent from">{one.host}</td>
                <td class="wraps"><Coded text={cluster.sentence(one.text)} /></td>
              </tr>
            {/each}
          </tbody>
        </table>
      {:else if recent.value}<p class="soft">No recent alerts. Test messages are not listed.</p>{/if}
      {#if recent.value?.unread.length}
        <p class="footnote">Alerts from {names(recent.value.unread)} are missing, because the log could not be read.</p>
      {/if}
    </Card>
  {/if}
</Page>
