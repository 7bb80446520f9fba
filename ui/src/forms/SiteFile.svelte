<script lang="ts">
  import { api } from '../api';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { inFull, overview } from '../model/site';
  import type { Tone } from '../model/tone';
  import type { PlanSummary, SiteOutput } from '../model/types';
  import Card from '../parts/Card.svelte';
  import Coded from '../parts/Coded.svelte';
  import Diff from '../parts/Diff.svelte';
  import Loading from '../parts/Loading.svelte';
  import Problem from '../parts/Problem.svelte';
  import State from '../parts/State.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import EXAMPLE from './site-example.toml?raw';
  import Input from './Input.svelte';

  /** Edits, previews and applies the site file. `ended` is called when an apply has ended. */
  let { ended }: { ended: () => void } = $props();
  const KEPT = 'hafen-site-file';
  const POLL_MS = 1000;
  const LAST_LINES = 8;
  let applies = $state(0);
  const file = asked(() => applies, api.siteFile);
  let typed = $state(sessionStorage.getItem(KEPT));
  let erase = $state('');
  let overwrite = $state(false);
  const request = $derived({ text: typed ?? file.value?.text ?? '', erase: erase.split(/[\s,]+/).filter(Boolean) });
  /** The input of the current plan. */
  let planned = $state<{ text: string; erase: string[]; at: number } | null>(null);
  const plan = asked(() => planned, api.planSite);
  const isCurrent = $derived(
    !plan.isWaiting && planned?.text === request.text && String(planned.erase) === String(request.erase),
  );
  const summary = $derived(plan.value?.summary as PlanSummary | undefined);
  let progress = $state<SiteOutput>();
  let isSending = $state(false);
  let error = $state('');
  const isRunning = $derived(isSending || (!!progress && progress.succeeded == null));
  const canApply = $derived(isCurrent && !!plan.value?.succeeded && !isRunning && !cluster.isCutOff);
  const result = $derived.by((): { title: string; tone: Tone } => {
    if (planned || !progress) return { title: 'Changes', tone: plan.value?.succeeded === false ? 'bad' : 'neutral' };
    if (isRunning) return { title: 'Applying the site file', tone: 'busy' };
    return progress.succeeded
      ? { title: 'Last apply succeeded', tone: 'good' }
      : { title: 'Last apply failed', tone: 'bad' };
  });

  function type(text: string | null): void {
    typed = text;
    if (text === null) sessionStorage.removeItem(KEPT);
    else sessionStorage.setItem(KEPT, text);
  }

  async function apply(): Promise<void> {
    [isSending, error] = [true, ''];
    try {
      progress = await api.applySite({ ...request, overwrite, seen: plan.value?.seen ?? null });
      planned = null;
    } catch (failed) {
      error = messageOf(failed);
    } finally {
      isSending = false;
    }
  }

  /** This host does not answer while its own network changes. */
  async function poll(): Promise<void> {
    const wasRunning = isRunning;
    progress = await api.siteProgress().catch(() => progress && { ...progress });
    if (!wasRunning || isRunning) return;
    if (progress?.succeeded) type(null);
    applies += 1;
    ended();
  }

  void poll();
  $effect(() => {
    if (!progress || progress.succeeded != null) return;
    const timer = setTimeout(poll, POLL_MS);
    return () => clearTimeout(timer);
  });
</script>

<div class="cards">
  <Card title="Site file">
    {#snippet actions()}
      {#if typed !== null}<State tone="busy" text="Edited" />
      {:else if file.value?.is_stored === false}<State
          tone="neutral"
          text="Generated from the hosts, not stored"
        />{/if}
    {/snippet}
    <Waiting on={file} what="the site file" />
    {#if file.value ?? typed}
      <textarea
        class="code"
        rows="20"
        value={request.text}
        oninput={(event) => type(event.currentTarget.value)}
        aria-label="Text of the site file"
        spellcheck="false"></textarea>
      <details class="help">
        <summary>Example sections</summary>
        <pre class="text">{EXAMPLE}</pre>
      </details>
      <div class="actions adds">
        <button
          class={{ main: !planned || !isCurrent }}
          disabled={plan.isWaiting || isRunning}
          onclick={() => (planned = { ...request, at: Date.now() })}
        >
          Preview
        </button>
        {#if typed !== null}<button onclick={() => type(null)}>Discard edits</button>{/if}
      </div>
    {/if}
  </Card>
  <Card {...result}>
    {#if planned}
      {#if plan.isWaiting}<Loading text="Calculating…" />{:else}<Waiting on={plan} />{/if}
      {#if summary && plan.value?.succeeded}
        {#each summary.warnings as warning, at (at)}<p class="notice tone-warning step">
            <Coded text={warning} />
          </p>{/each}
        <pre class="text">{overview(summary)}</pre>
        <details><summary>Commands and files</summary><Diff text={inFull(summary)} /></details>
      {:else if plan.value}<Diff text={plan.value.text} />{/if}
      {#if erase || summary?.needs_erase}
        <Input
          label="Erase"
          bind:value={erase}
          about="Type the names of the LUNs whose data may be destroyed, then choose Preview again."
        />
      {/if}
      {#if summary?.needs_overwrite}
        <label class="tick">
          <input type="checkbox" bind:checked={overwrite} /> Overwrite manual edits on the hosts
        </label>
      {/if}
      {#if error}<Problem {error} />{/if}
      <div class="actions adds">
        <button class={{ main: canApply }} disabled={!canApply} onclick={apply}>Apply to all hosts</button>
        <span class="soft">{isCurrent || plan.isWaiting ? '' : 'The preview is outdated. Choose Preview again.'}</span>
      </div>
    {:else if progress}
      <div role="status"><Diff text={progress.text.trimEnd().split('\n').slice(-LAST_LINES).join('\n')} /></div>
      <details><summary>Full output</summary><Diff text={progress.text} /></details>
      {#if isRunning}
        <p class="notice tone-busy step">
          You can leave this page. The connection drops while {cluster.view?.about.host} changes its own network.
        </p>
      {/if}
    {:else}<p class="no-rows">Choose Preview to see the changes for each host. A preview changes nothing.</p>{/if}
  </Card>
</div>
