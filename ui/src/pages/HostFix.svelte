<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Input from '../forms/Input.svelte';
  import { Job } from '../job.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** The fix of a finding that changes the hosts: what it does, then Apply. */
  let { fix, about }: { fix: string; about: string } = $props();
  let network = $state('');
  const job = new Job();
  const request = $derived.by(() => {
    if (fix !== 'add-link') return about ? { fix, about } : { fix };
    return network.trim() ? { fix, about: network.trim() } : null;
  });
  const plan = asked(() => request, api.considerFix, 200);
</script>

<div class="answer-head">
  <h1>{job.now?.succeeded ? 'Applied' : job.now?.succeeded === false ? 'It has failed' : 'A fix, not applied yet'}</h1>
</div>
{#if fix === 'add-link'}<Input label="Network" bind:value={network} about="Such as 10.0.1.0/24." />{/if}
<Waiting on={plan} />
{#if plan.value}
  {const [words, ...details] = $derived(plan.value.text.trim().split('\n'))}
  <p>{words}</p>
  {#if details.length}<pre class="text">{details.join('\n')}</pre>{/if}
  <p class="soft">The same on {cluster.view?.about.host}: <code>{plan.value.command}</code></p>
{/if}
<div role="status">
  {#if job.isBusy && !job.now?.succeeded}<p class="step blue">
      This is being done. It goes on if you leave the page.
    </p>{/if}
  {#each [job.error, ...(job.now?.notes ?? [])].filter(Boolean) as note, at (at)}
    <pre class={['text', { red: !job.now?.succeeded }]}>{note}</pre>
  {/each}
</div>
<div class="buttons">
  {#if !job.now?.succeeded}
    <button
      class="main"
      disabled={!plan.value || plan.isWaiting || job.isBusy || cluster.isCutOff}
      onclick={() => request && job.begin(() => api.applyFix(request))}
    >
      Apply
    </button>
  {/if}
  <a class="button" href="/checks">To the checks</a>
  <span class="soft">It changes the hosts at once, apart from your other changes. History has no Undo for it.</span>
</div>
