<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { names } from '../model/format';
  import type { Evidence as Found, View } from '../model/types';
  import Evidence from '../parts/Evidence.svelte';
  import Fates from '../parts/Fates.svelte';
  import Mark from '../parts/Mark.svelte';

  let { view, name, isDrill }: { view: View; name: string; isDrill: boolean } = $props();
  let found = $state<Found | null>(null);
  let how = $state('');
  let typed = $state('');
  let staysOff = $state(false);
  let isActing = $state(false);
  let result = $state('');
  let error = $state('');
  let round = $state(0);

  const host = $derived(view.hosts[name] ?? view.remote_nodes?.find((node) => node.name === name));
  const location = $derived(view.hosts[name]?.location);
  const isGoneNow = $derived(['unclean', 'offline'].includes(host?.state ?? ''));
  /** The question stays fixed while the user answers, since the host may come back just then. */
  let isGone = $state(untrack(() => isGoneNow));
  const hasTurned = $derived(isGone !== isGoneNow && !result && !isActing);
  const machines = $derived(found?.fate.map((one) => one.resource) ?? []);
  /** A host without quorum may be the one that is cut off, and all others be well. */
  const isQuorate = $derived(view.about.quorate);
  let hasLooked = $state(false);
  const isReady = $derived(
    typed === name && !!found && (isQuorate || hasLooked) && (!isGone || how !== '') && !isActing && !hasTurned,
  );
  const HOW = [
    ['plugs', 'I pulled its plugs'],
    ['saw', 'I see that it has no power'],
    ['told', 'Somebody there told me'],
  ] as const;

  async function act(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (!isReady) return;
    isActing = true;
    error = '';
    try {
      const answer = isGone
        ? await api.confirmOff(name, typed, how, found?.asks ?? null)
        : await api.fence(name, typed, staysOff, isDrill);
      result = answer.text;
    } catch (failed) {
      error = failed instanceof Error ? failed.message : String(failed);
      // The required confirmation may have changed.
      round += 1;
    } finally {
      isActing = false;
    }
  }

  function again(): void {
    isGone = isGoneNow;
    typed = how = error = '';
  }

  /** Enter alone never confirms. */
  function onKey(event: KeyboardEvent): void {
    if (event.key === 'Enter' && !(event.target as Element).closest('button, a')) event.preventDefault();
  }
</script>

{#if !host}
  <h1>There is no host {name}</h1>
{:else if result}
  <div class="answer-head" role="status"><h1>{cluster.sentence(result)}</h1></div>
  <p><a href="/">To the board</a></p>
{:else}
  <div class="narrow">
    <div class="answer-head">
      <h1>{isGone ? `Is ${name} off?` : `Fence ${name}?`}</h1>
      <p>{isGone && found?.asks ? 'The cluster could not prove it.' : ''}</p>
    </div>
    <div class="danger">
      <Mark mark="bad" label="Danger" />
      <p>
        {#if isGone}
          <b>
            If {name} still runs and you say that it is off,
            {machines.length
              ? 'this runs twice on the same disks and destroys its data:'
              : 'what it runs may run twice and destroy its data.'}
          </b>
          {names(machines, 12)}
        {:else}
          <b>
            Its power is cut: {machines.length
              ? 'this stops at once, and starts elsewhere where it can:'
              : 'nothing known to run there.'}
          </b>
          {names(machines, 12)}
        {/if}
      </p>
    </div>
    {#if name === view.about.host}
      <p class="danger">
        This console runs on {name}: the page will be cut off before it can show the result. Use the console of another
        host.
      </p>
    {/if}
    <div class="split even">
      <Evidence {name} {round} bind:found />
      <section>
        <div class="head"><h2>What happens then</h2></div>
        <Fates fates={found?.fate ?? []} />
      </section>
    </div>
    <!-- svelte-ignore a11y_no_noninteractive_element_interactions -->
    <form class="confirm" onsubmit={act} onkeydown={onKey}>
      {#if hasTurned}
        <p class="red" role="alert">
          {name} is {host.state} now. <button type="button" onclick={again}>Look again</button>
        </p>
      {/if}
      {#if isGone}
        <h2>Go and look first{location ? `: ${location}` : ''}. Pull all plugs if in doubt.</h2>
        {#if found?.asks === 'proceed-without'}
          <p>
            <b>The cluster goes on without its vote.</b> It must stay off until the others have quorum without it.
            Changes that only {name} received are lost.
          </p>
        {/if}
        <fieldset>
          <legend>How do you know?</legend>
          {#each HOW as [value, text] (value)}
            <label><input type="radio" bind:group={how} {value} /> {text}</label>
          {/each}
        </fieldset>
      {:else if isDrill}
        <p>
          <b>This drill is real:</b> the host is switched off and on, if its devices answer first. To spare what runs there,
          put it in standby before.
        </p>
      {:else}
        <fieldset>
          <legend>And then?</legend>
          <label><input type="radio" bind:group={staysOff} value={false} /> It is switched on again</label>
          <label><input type="radio" bind:group={staysOff} value={true} /> It stays off</label>
        </fieldset>
      {/if}
      {#if !isQuorate}
        <div class="danger">
          <Mark mark="bad" label="Danger" />
          <div>
            <b>
              {view.about.host} has no quorum: perhaps it is {view.about.host} that is cut off, and {name} is well.
            </b>
            <p>
              Look there first:
              {#each desk.others as other (other.host)}<a href={other.url} target="_self">
                  {other.host}
                </a>&nbsp;{/each}
            </p>
            <label><input type="checkbox" bind:checked={hasLooked} /> I did: no other host has quorum</label>
          </div>
        </div>
      {/if}
      <label class="typed">
        Type the host's name
        <input
          bind:value={typed}
          autocomplete="off"
          autocapitalize="none"
          spellcheck="false"
          placeholder={isGone ? 'the host that is off' : 'the host to fence'}
        />
      </label>
      {#if error}<p class="red" role="alert">{error}</p>{/if}
      <div class="buttons">
        <button class="main" disabled={!isReady}>{isGone ? `${name} is off` : `Fence ${name}`}</button>
        <a class="button" href="/">{isGone ? 'It runs, or I am not sure' : 'Leave it alone'}</a>
        <span class="soft">Recorded as the word of {desk.user}.</span>
      </div>
    </form>
  </div>
{/if}
