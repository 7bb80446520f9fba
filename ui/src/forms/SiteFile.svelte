<script lang="ts">
  import { api } from '../api';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { inFull, overview } from '../model/site';
  import type { PlanSummary, SiteOutput } from '../model/types';
  import Diff from '../parts/Diff.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import EXAMPLE from './site-example.toml?raw';
  import Input from './Input.svelte';

  /** The site file: edit, plan, apply. `ended` is called when an apply has. */
  let { ended }: { ended: () => void } = $props();
  const KEPT = 'hafen-site-file';
  const LOOK_MS = 1000;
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
  async function look(): Promise<void> {
    const wasRunning = isRunning;
    progress = await api.siteProgress().catch(() => progress && { ...progress });
    if (!wasRunning || isRunning) return;
    if (progress?.succeeded) type(null);
    applies += 1;
    ended();
  }

  void look();
  $effect(() => {
    if (!progress || progress.succeeded != null) return;
    const timer = setTimeout(look, LOOK_MS);
    return () => clearTimeout(timer);
  });
</script>

<div class="split even apart">
  <section>
    <div class="head">
      <h2>The site file</h2>
      <span>
        {typed !== null
          ? 'edited'
          : file.value?.is_stored === false
            ? 'not stored yet: this is what the hosts have'
            : ''}
      </span>
    </div>
    <Waiting on={file} />
    {#if file.value ?? typed}
      <textarea
        class="code"
        rows="20"
        value={request.text}
        oninput={(event) => type(event.currentTarget.value)}
        aria-label="The site file"
        spellcheck="false"></textarea>
      <details class="help">
        <summary>Sections to copy</summary>
        <pre class="text">{EXAMPLE}</pre>
      </details>
      <div class="buttons">
        <button disabled={plan.isWaiting || isRunning} onclick={() => (planned = { ...request, at: Date.now() })}>
          Plan
        </button>
        {#if typed !== null}<button class="quiet" onclick={() => type(null)}>Discard your edits</button>{/if}
      </div>
    {/if}
  </section>
  <section>
    <div class="head">
      <h2>
        {planned || !progress
          ? 'What would change'
          : isRunning
            ? 'It is being applied'
            : progress.succeeded
              ? 'The last apply has succeeded'
              : 'The last apply has failed'}
      </h2>
    </div>
    {#if planned}
      <Waiting on={plan} />
      {#if summary && plan.value?.succeeded}
        {#each summary.warnings as warning, at (at)}<p class="step red">warning {warning}</p>{/each}
        <pre class="text">{overview(summary)}</pre>
        <details><summary>With all commands and files</summary><Diff text={inFull(summary)} /></details>
      {:else if plan.value}<Diff text={plan.value.text} />{/if}
      {#if erase || summary?.needs_erase}
        <Input
          label="Erase"
          bind:value={erase}
          about="Type the names of the LUNs whose data may be destroyed, then plan again."
        />
      {/if}
      {#if summary?.needs_overwrite}
        <label class="tick">
          <input type="checkbox" bind:checked={overwrite} /> Drop the lines that were written by hand
        </label>
      {/if}
      {#if error}<p class="red" role="alert">{error}</p>{/if}
      <div class="buttons">
        <button
          class="main"
          disabled={!isCurrent || !plan.value?.succeeded || isRunning || cluster.isCutOff}
          onclick={apply}
        >
          Apply to all hosts
        </button>
        <span class="soft">{isCurrent || plan.isWaiting ? '' : 'Plan again first.'}</span>
      </div>
    {:else if progress}
      <div role="status"><Diff text={progress.text.trimEnd().split('\n').slice(-LAST_LINES).join('\n')} /></div>
      <details><summary>All of its output</summary><Diff text={progress.text} /></details>
      {#if isRunning}<p class="step blue">
          This goes on without the page. It is cut off while {cluster.view?.about.host} changes its own network.
        </p>{/if}
    {:else}<p class="soft">Plan shows it host by host, and changes nothing.</p>{/if}
  </section>
</div>
