<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { hostApi } from '../api/host';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { ApiError } from '../http';
  import { clock } from '../model/format';
  import { evidenceKey, fenceWarning, lostHosts } from '../model/host';
  import { hostState, machineState } from '../model/marks';
  import { toHost, toResource } from '../model/route';
  import { toneOf, toneOfMark } from '../model/tone';
  import type { View } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Evidence from '../parts/Evidence.svelte';
  import Fates from '../parts/Fates.svelte';
  import Page from '../parts/Page.svelte';
  import Problem from '../parts/Problem.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';

  let { view, name, isDrill }: { view: View; name: string; isDrill: boolean } = $props();
  const RENEW_MS = 5_000;
  const HOW = [
    ['management card', 'I switched it off by its management card (IPMI, iLO, iDRAC) or its PDU'],
    ['plugs', 'I pulled its plugs'],
    ['saw', 'I see that it has no power'],
    ['told', 'Somebody on site confirmed it'],
  ] as const;

  let how = $state('');
  let typed = $state('');
  let staysOff = $state(false);
  let hasChecked = $state(false);
  let isActing = $state(false);
  let error = $state('');
  let round = $state(0);
  /** The accepted request, and the VMs that the host had then. */
  let result = $state<{ title: string; text: string; vms: string[] } | null>(null);

  const member = $derived(Object.hasOwn(view.hosts, name) ? view.hosts[name] : undefined);
  const host = $derived(member ?? view.remote_nodes?.find((node) => node.name === name));
  const isGoneNow = $derived(['unclean', 'offline'].includes(host?.state ?? ''));
  /** The question stays fixed while the user answers, since the host may come back just then. */
  let isGone = $state(untrack(() => isGoneNow));
  const hasTurned = $derived(isGone !== isGoneNow && !isActing);
  const evidence = asked(
    () =>
      host ? [evidenceKey(view, name), round, host.state === 'unclean' && Math.floor(cluster.now / RENEW_MS)] : null,
    () => api.evidence(name),
  );
  const found = $derived(evidence.value);
  const details = asked(
    () => (member && !isGone ? Object.values(view.hosts).map((one) => one.state) : null),
    () => hostApi.details(name),
  );
  /** A host without quorum may be the one that is cut off, while all others are healthy. */
  const isQuorate = $derived(view.about.quorate);
  const isFenced = $derived(
    isQuorate && host?.state === 'offline' && !found?.asks && found?.fencings[0]?.outcome === 'succeeded',
  );
  const isReady = $derived(
    typed === name && !!found && (isQuorate || hasChecked) && (!isGone || how !== '') && !isActing && !hasTurned,
  );

  async function act(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (!isReady) return;
    isActing = true;
    error = '';
    const vms = found?.fate.map((one) => one.resource) ?? [];
    try {
      if (isGone) {
        await api.confirmOff(name, typed, how, found?.asks ?? null);
        const text = `Confirmed off by ${desk.user} at ${clock(Date.now(), cluster.now)}.`;
        result = { title: `${name} is confirmed off`, text, vms };
      } else {
        await api.fence(name, typed, staysOff, isDrill);
        result = {
          title: `Fencing of ${name}`,
          text: `Requested by ${desk.user} at ${clock(Date.now(), cluster.now)}.`,
          vms,
        };
      }
    } catch (failed) {
      const isOn = failed instanceof ApiError && failed.refusal.kind === 'host-on';
      error = isOn ? `Refused: the fence device reports that ${name} is on.` : messageOf(failed);
    } finally {
      isActing = false;
      // The result, or the required confirmation, has changed.
      round += 1;
    }
  }

  function review(): void {
    isGone = isGoneNow;
    typed = how = error = '';
  }

  /** Enter alone never confirms. */
  function onKey(event: KeyboardEvent): void {
    if (event.key === 'Enter' && !(event.target as Element).closest('button, a')) event.preventDefault();
  }
</script>

{#snippet badge()}
  {#if host}<State tone={toneOf(host.condition)} text={hostState(host).word} />{/if}
{/snippet}
{#snippet leave()}
  <a class="button" href={toHost(name)}>Show {name}</a>
  <a class="button main" href="/">Go to the Overview</a>
{/snippet}

<div class="fence">
  {#if !host}
    <Page title="Host not found"><p>The cluster has no host named {name}. <a href="/">Go to the Overview</a></p></Page>
  {:else if result}
    <Page title={result.title} state={badge} actions={leave}>
      <p class="notice" role="status">{result.text}</p>
      <div class="cards">
        {#if found}<Evidence {found} />{/if}
        <Card title="Recovery">
          <dl class="facts">
            {#each result.vms as id (id)}
              {const vm = $derived(view.machines[id])}
              {#if vm}
                {const shown = $derived(machineState(vm, lostHosts(view), !!view.about.waiting_for))}
                <dt><a href={toResource(id)}>{id}</a></dt>
                <dd>
                  <State tone={toneOfMark(shown.mark)} text={shown.word || `running on ${vm.hosts.join(', ')}`} />
                </dd>
              {/if}
            {/each}
          </dl>
          {#if !result.vms.some((id) => id in view.machines)}<p class="soft">No VM was known to run on {name}.</p>{/if}
        </Card>
      </div>
    </Page>
  {:else if isGone && hasTurned}
    <Page title="{name} is back" state={badge} actions={leave}>
      <p class="notice tone-good" role="alert">
        {name} is responding again. No confirmation is needed. Leave its power on.
      </p>
      {#if found}<Evidence {found} />{/if}
    </Page>
  {:else}
    <Page title={isGone ? `Is ${name} off?` : `Fence ${name}?`} state={badge}>
      {#snippet facts()}
        {#if found?.asks}<span>
            The cluster cannot prove that {name} is off, and waits for a fencing or for your confirmation.
          </span>{/if}
        {#if found?.is_retrying}<span>Hafen retries the fencing every 15 seconds.</span>{/if}
        {#if member?.location}<span>Location: {member.location}</span>{/if}
      {/snippet}
      {#if isGone && isFenced}
        <p class="notice tone-good" role="status">{name} has been fenced. The cluster needs no confirmation.</p>
      {:else if details.value?.is_spare === false}
        <p class="notice tone-bad">
          <b>
            Cuts the power of {name} now. Its VMs crash, and the cluster loses quorum, so they do not restart elsewhere.
          </b>
        </p>
      {:else if found}
        <p class="notice tone-bad"><b>{fenceWarning(name, isGone, found.fate)}</b></p>
      {/if}
      {#if name === view.about.host}
        <p class="notice tone-warning">
          This console runs on {name}, so the page loses its connection before it can show the result. Use the console
          of another host.
        </p>
      {/if}
      <Waiting on={evidence} what="the evidence" />
      {#if found}
        <div class="cards">
          <Evidence {found} />
          {#if details.value?.is_spare !== false}<Card
              title={isGone ? `Once ${name} is confirmed off` : 'After the fencing'}
            >
              <Fates fates={found.fate} />
            </Card>{/if}
        </div>
      {/if}
      <Card title="Confirmation">
        <!-- svelte-ignore a11y_no_noninteractive_element_interactions -->
        <form class="stack" onsubmit={act} onkeydown={onKey}>
          {#if hasTurned}
            <p class="notice tone-warning" role="alert">
              {name} is {hostState(host).word} now. <button type="button" onclick={review}>Review</button>
            </p>
          {/if}
          {#if isGone}
            {#if !isFenced}<p>Check {name} first. If in doubt, cut its power, and then confirm.</p>{/if}
            {#if found?.asks === 'proceed-without'}
              <p class="notice tone-warning">
                <b>The cluster continues without the vote of {name}.</b>
                {name} must stay off until the other hosts have quorum without it. Changes that only {name} received are lost.
              </p>
            {/if}
            <fieldset>
              <legend>How do you know that {name} is off?</legend>
              {#each HOW as [value, text] (value)}
                <label><input type="radio" name="how" bind:group={how} {value} /> {text}</label>
              {/each}
            </fieldset>
          {:else if isDrill}
            <p>
              <b>This drill is real.</b> If its fence devices respond, {name} is powered off and on. To spare its VMs, evacuate
              {name} first.
            </p>
          {:else}
            <fieldset>
              <legend>After the power is cut</legend>
              <label>
                <input type="radio" name="then" bind:group={staysOff} value={false} /> Power {name} on again
              </label>
              <label><input type="radio" name="then" bind:group={staysOff} value={true} /> Keep {name} off</label>
            </fieldset>
          {/if}
          {#if !isQuorate}
            <div class="notice tone-bad">
              <b>
                {view.about.host} has no quorum. {view.about.host} itself may be isolated, and {name} may be healthy.
              </b>
              <p class="others">
                Check the consoles of the other hosts first.
                {#each desk.about?.others ?? [] as other (other.host)}<a href={other.url} target="_self">
                    {other.host}
                  </a>{/each}
              </p>
              <label>
                <input type="checkbox" bind:checked={hasChecked} /> I have checked that no other host has quorum
              </label>
            </div>
          {/if}
          <label class="host-name">
            Type the host's name
            <input bind:value={typed} autocomplete="off" autocapitalize="none" spellcheck="false" />
          </label>
          {#if error}<Problem {error} />{/if}
          <div class="actions">
            <button class="destructive" disabled={!isReady}>{isGone ? `${name} is off` : `Fence ${name}`}</button>
            <a class="button" href="/">{isGone ? 'I am not sure' : 'Cancel'}</a>
            <span class="soft">Logged as {desk.user}.</span>
          </div>
        </form>
      </Card>
    </Page>
  {/if}
</div>

<style>
  .fence {
    max-width: 1000px;
  }
  fieldset {
    display: grid;
    gap: var(--s2);
    min-width: 0;
    padding: 0;
    border: 0;
  }
  legend {
    margin-bottom: var(--s2);
    padding: 0;
    font-weight: 600;
  }
  label {
    display: flex;
    gap: var(--s2);
  }
  .others {
    display: flex;
    flex-wrap: wrap;
    gap: var(--s1) var(--s3);
    margin-block: var(--s2);
  }
  .host-name {
    display: grid;
    gap: var(--s1);
    max-width: 280px;
    font-weight: 600;
  }
  .host-name input {
    font: 400 1rem/1.5rem var(--mono);
  }
</style>
