<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { api } from '../api';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { GAP, idOf } from '../model/language';
  import { hasErrors } from '../model/outcome';
  import type { Configuration } from '../model/types';
  import Consequences from '../parts/Consequences.svelte';
  import { Draft, setDraft } from './draft.svelte';
  import Forms from './Forms.svelte';
  import Text from './Text.svelte';

  /** Edits `original`, a part of `whole`, with `seed` added. `back` is the page that follows. */
  let {
    whole,
    original,
    seed = '',
    back,
    hasForms = true,
  }: { whole: Configuration; original: string; seed?: string; back: string; hasForms?: boolean } = $props();
  const draft = setDraft(untrack(() => new Draft(whole, original, seed)));
  let refusal = $state('');
  let isAdding = $state(false);

  let translates = $state(false);
  const more = $derived(translates ? [{ change: 'translate' as const }] : []);
  let text = $state<ReturnType<typeof Text>>();

  const hasGaps = $derived(
    hasForms && draft.statements.some((words) => !idOf(words) || words.some(({ text }) => text.split(':')[0] === GAP)),
  );
  const proposed = $derived.by(() => {
    const { proposal } = draft;
    return proposal && !hasGaps ? { proposals: [...desk.draft.proposals, proposal, ...more], since: null } : null;
  });
  const outcome = asked(() => proposed, api.consider, 300);
  const errors = $derived(outcome.value?.errors ?? []);

  const mistake = $derived(/^text:(\d+):(\d+)/.exec(outcome.error)?.slice(1).map(Number));

  $effect(() => {
    const warnings = outcome.value?.lines.filter(({ kind }) => kind === 'warning').map(({ reason }) => reason ?? '');
    draft.notes = [...errors, ...(warnings ?? [])];
    refusal = '';
  });

  function leave(): void {
    draft.forget();
    desk.go(back);
  }

  /** If it leads to something else than what stood beside the form, that is looked at first. */
  async function apply(seen: string | undefined): Promise<void> {
    await desk.consider();
    if (desk.outcome?.seen === seen) await desk.apply();
    draft.forget();
    desk.go(desk.applied ? back : '/changes');
  }

  /** The last keys may not have been looked at yet. */
  async function add(despiteErrors: boolean, applies = false): Promise<void> {
    const seen = outcome.value?.seen;
    await tick();
    const { proposal } = draft;
    refusal = hasGaps ? 'Fill in the name and all gaps first.' : proposal ? '' : 'Nothing is changed yet.';
    if (!proposed || !proposal) return;
    isAdding = true;
    try {
      if ((await api.consider(proposed)).errors.length && !despiteErrors) refusal = 'Correct the errors first.';
      else {
        desk.proposeSince(draft.version, proposal, ...more);
        if (applies) await apply(seen);
        else leave();
      }
    } catch (error) {
      refusal = outcome.error || outcome.isWaiting ? 'Correct the errors first.' : messageOf(error);
    } finally {
      isAdding = false;
    }
  }
</script>

<div class="split editor">
  <div>
    {#if hasForms}<Forms />{:else}<Text bind:this={text} rows={24} />{/if}
  </div>
  <div class="beside">
    <section>
      <div class="head">
        <h2>What comes of it</h2>
        <span>
          {outcome.isWaiting ? 'is being worked out …' : desk.draft.proposals.length ? 'with your other changes' : ''}
        </span>
      </div>
      {#if outcome.error}
        <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
        <pre class={['text', 'red', { marked: mistake }]} role="alert" tabindex="0">{outcome.error}</pre>
        {#if mistake}<button class="link" onclick={() => text?.show(mistake[0] ?? 1, mistake[1] ?? 1)}>
            Go to line {mistake[0]}
          </button>{/if}
      {:else if outcome.value}
        <p class="step"><b>{outcome.value.changes.at(-1 - more.length)?.words}</b></p>
        <Consequences outcome={outcome.value} />
      {:else if !outcome.isWaiting}<p class="soft">{hasGaps ? 'Fill in the form.' : 'Nothing is changed yet.'}</p>{/if}
      {#if translates || outcome.value?.has_old_names}
        <label class="tick">
          <input type="checkbox" bind:checked={translates} /> Translate old names to those of today
        </label>
      {/if}
      <div class="buttons adds">
        <button
          class={{ main: !hasErrors(outcome) }}
          disabled={isAdding || cluster.isCutOff}
          onclick={() => add(false)}
        >
          Add to your changes
        </button>
        {#if desk.draft.proposals.length === 0 && !errors.length && (outcome.value?.stopped ?? 0) < 2}
          <button
            disabled={isAdding || outcome.isWaiting || !outcome.value || cluster.isCutOff}
            onclick={() => add(false, true)}
          >
            Apply now
          </button>
        {/if}
        {#if errors.length}<button disabled={isAdding} onclick={() => add(true)}>Add despite the errors</button>{/if}
        <button onclick={leave}>Discard</button>
      </div>
      <p class="red" role="alert">{refusal}</p>
    </section>
    {#if hasForms}
      <section>
        <div class="head">
          <h2>As text</h2>
          <span>edit it here, too</span>
        </div>
        <Text bind:this={text} rows={10} />
      </section>
    {/if}
  </div>
</div>
