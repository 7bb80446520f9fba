<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import Input from '../forms/Input.svelte';
  import { Job } from '../job.svelte';
  import Card from '../parts/Card.svelte';
  import Loading from '../parts/Loading.svelte';
  import Page from '../parts/Page.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** A fix that changes the hosts: its preview, then its result. */
  let { fix, about }: { fix: string; about: string } = $props();
  let network = $state('');
  const job = new Job();
  const request = $derived.by(() => {
    if (fix !== 'add-link') return about ? { fix, about } : { fix };
    return network.trim() ? { fix, about: network.trim() } : null;
  });
  const plan = asked(() => request, api.considerFix, 200);
  const succeeded = $derived(job.now?.succeeded);
  const notes = $derived([job.error, ...(job.now?.notes ?? [])].filter(Boolean));
</script>

<Page title={succeeded ? 'Applied' : succeeded === false ? 'The fix failed' : 'Fix on the hosts'}>
  <Card title="Preview">
    <div class="stack">
      {#if fix === 'add-link'}<Input label="Network" bind:value={network} about="Such as 10.0.1.0/24." />{/if}
      <Waiting on={plan} what="the preview" />
      {#if plan.value}
        {const [words, ...details] = $derived(plan.value.text.trim().split('\n'))}
        <p>{words}</p>
        {#if details.length}<pre class="text">{details.join('\n')}</pre>{/if}
      {/if}
      <p class="soft">Takes effect immediately, and has no Undo.</p>
      <div class="actions">
        {#if !succeeded}
          <button
            class="main"
            disabled={!plan.value || plan.isWaiting || job.isBusy || cluster.isCutOff}
            onclick={() => request && job.begin(() => api.applyFix(request))}
          >
            Apply
          </button>
        {/if}
        <a class="button" href="/checks">Back to checks</a>
      </div>
    </div>
  </Card>
  {#if job.isBusy || notes.length}
    <Card title="Result" tone={succeeded ? 'good' : job.isBusy ? 'busy' : 'bad'}>
      {#if job.isBusy && !succeeded}<Loading text="Applying the fix. It continues if you leave this page." />{/if}
      <div role="status">
        {#each notes as note, at (at)}<pre class="text">{note}</pre>{/each}
        {#if succeeded && notes.length === 0}Completed{/if}
      </div>
    </Card>
  {/if}
</Page>
