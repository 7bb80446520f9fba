<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { Job } from '../job.svelte';
  import type { Fix, VmRequest } from '../model/types';
  import Coded from '../parts/Coded.svelte';
  import Consequences from '../parts/Consequences.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** The preview of a change to VMs, with its button. `request` is null while the form is incomplete. `next` is the page that follows. */
  let {
    request,
    verb,
    next,
    idle,
    done,
  }: { request: VmRequest | null; verb: string; next: string; idle: string; done?: () => void } = $props();
  let restrict = $state(false);
  let typed = $state('');
  let round = $state(0);
  const job = new Job();
  /** While it is carried out, the hosts would answer that it exists already. */
  const found = asked(
    () => (request && !job.isBusy ? { wish: request, restrict, round } : null),
    api.considerGuest,
    500,
  );
  const remedy = $derived(found.refusal?.form?.remedy as Fix | undefined);
  const toDelete = $derived(request?.change === 'delete' ? request.vm : '');
  const isReady = $derived(
    !!found.value?.steps.length && !found.isWaiting && !job.isBusy && typed === (toDelete || typed),
  );

  async function apply(): Promise<void> {
    if (!request || !found.value) return;
    const body = { wish: request, restrict, seen: found.value.seen, typed };
    await job.begin(() => api.applyGuest(body));
    round += 1;
  }

  $effect(() => {
    if (!job.now?.succeeded) return;
    done?.();
    if (job.now.notes.length === 0) desk.go(next);
  });
</script>

<section class="beside">
  <div class="head">
    <h2>What comes of it</h2>
    <span>{found.isWaiting ? 'the hosts are asked …' : ''}</span>
  </div>
  <Waiting on={found} />
  {#if found.value}
    {#each found.value.steps as step, at (at)}<p class="step"><Coded text={step} /></p>{:else}<p class="step">
        There is nothing to do.
      </p>{/each}
    {#each found.value.refused_in_form as why, at (at)}<p class="step red">Left out: <Coded text={why} /></p>{/each}
    {#if found.value.outcome}<Consequences
        outcome={found.value.outcome}
        next={found.value.next_failure ?? undefined}
      />{/if}
  {:else if !request}<p class="soft">{idle}</p>{/if}
  {#if restrict || found.value?.offers_restrict || remedy?.do === 'restrict'}
    <label class="tick">
      <input type="checkbox" bind:checked={restrict} /> Keep it off the hosts that lack something
    </label>
  {/if}
  {#if toDelete}<label class="typed">
      Type its name <input bind:value={typed} autocomplete="off" autocapitalize="none" />
    </label>{/if}
  <div role="status">
    {#if job.isBusy && !job.now?.succeeded}<p class="step blue">
        This is being done. It goes on if you leave the page.
      </p>{/if}
    {#each [job.error, ...(job.now?.notes ?? [])].filter(Boolean) as note, at (at)}<p class="step red">
        <Coded text={note} />
      </p>{/each}
  </div>
  <div class="buttons">
    {#if job.now?.succeeded}<a class="button main" href={next}>Done, with these warnings</a>
    {:else}
      <button class="main" disabled={!isReady || cluster.isCutOff} onclick={apply}>{verb}</button>
      <span class="soft">At once, apart from your other changes.</span>
    {/if}
  </div>
</section>
