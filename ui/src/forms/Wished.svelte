<script lang="ts">
  import { api } from '../api';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import type { Schemas, Wish } from '../model/types';
  import Coded from '../parts/Coded.svelte';
  import Consequences from '../parts/Consequences.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** What a change of machines leads to, and the button that makes it. `wish` is null while the form is incomplete. `next` is the page that follows. */
  let { wish, verb, next, idle }: { wish: Wish | null; verb: string; next: string; idle: string } = $props();
  const LOOK_MS = 500;
  let restrict = $state(false);
  let typed = $state('');
  let round = $state(0);
  let job = $state<Schemas['Job'] | null>(null);
  let isSending = $state(false);
  let error = $state('');
  const isBusy = $derived(isSending || (!!job && job.succeeded !== false));
  /** While it is carried out, the hosts would answer that it exists already. */
  const found = asked(() => (wish && !isBusy ? { wish, restrict, round } : null), api.considerGuest, 500);
  const doomed = $derived(wish?.change === 'delete' ? wish.vm : '');
  const isReady = $derived(!!found.value?.steps.length && !found.isWaiting && !isBusy && typed === (doomed || typed));

  async function apply(): Promise<void> {
    if (!wish || !found.value) return;
    [isSending, error] = [true, ''];
    try {
      job = await api.applyGuest({ wish, restrict, seen: found.value.seen, typed });
    } catch (failed) {
      error = messageOf(failed);
    } finally {
      isSending = false;
      round += 1;
    }
  }

  $effect(() => {
    if (job?.succeeded && job.notes.length === 0) desk.go(next);
    if (!job || job.succeeded != null) return;
    const { number } = job;
    const look = () =>
      api.job(number).then(
        (now) => (job = now),
        (failed: unknown) => (job = { number, succeeded: false, notes: [messageOf(failed)] }),
      );
    const timer = setTimeout(look, LOOK_MS);
    return () => clearTimeout(timer);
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
    {#each found.value.refused as why, at (at)}<p class="step red">Left out: <Coded text={why} /></p>{/each}
    {#if found.value.outcome}<Consequences
        outcome={found.value.outcome}
        next={found.value.next_failure ?? undefined}
      />{/if}
  {:else if !wish}<p class="soft">{idle}</p>{/if}
  {#if restrict || [found.error, ...(found.value?.refused ?? [])].some((why) => why.includes('--restrict'))}
    <label class="tick">
      <input type="checkbox" bind:checked={restrict} /> Keep it off the hosts that lack something (--restrict)
    </label>
  {/if}
  {#if doomed}<label class="typed">
      Type its name <input bind:value={typed} autocomplete="off" autocapitalize="none" />
    </label>{/if}
  <div role="status">
    {#if isBusy && !job?.succeeded}<p class="step blue">This is being done. It goes on if you leave the page.</p>{/if}
    {#each [error, ...(job?.notes ?? [])].filter(Boolean) as note, at (at)}<p class="step red">
        <Coded text={note} />
      </p>{/each}
  </div>
  <div class="buttons">
    {#if job?.succeeded}<a class="button main" href={next}>Done, with these warnings</a>
    {:else}
      <button class="main" disabled={!isReady || cluster.isCutOff} onclick={apply}>{verb}</button>
      <span class="soft">At once, apart from your other changes.</span>
    {/if}
  </div>
</section>
