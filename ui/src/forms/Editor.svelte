<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { api } from '../api';
  import { asked, messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { GAP, idOf } from '../model/language';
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

  const hasGaps = $derived(
    hasForms && draft.statements.some((words) => !idOf(words) || words.some(({ text }) => text.split(':')[0] === GAP)),
  );
  const proposed = $derived.by(() => {
    const { proposal } = draft;
    return proposal && !hasGaps ? { proposals: [...desk.draft.proposals, proposal], since: null } : null;
  });
  const outcome = asked(() => proposed, api.consider, 300);
  const errors = $derived(outcome.value?.errors ?? []);

  $effect(() => {
    const warnings = outcome.value?.lines.filter(({ kind }) => kind === 'warning').map(({ reason }) => reason ?? '');
    draft.notes = [...errors, ...(warnings ?? [])];
    refusal = '';
  });

  function leave(): void {
    draft.forget();
    desk.go(back);
  }

  /** The last keys may not have been looked at yet. */
  async function add(despiteErrors: boolean): Promise<void> {
    await tick();
    const { proposal } = draft;
    refusal = hasGaps ? 'Fill in the name and all gaps first.' : proposal ? '' : 'Nothing is changed yet.';
    if (!proposed || !proposal) return;
    isAdding = true;
    try {
      if ((await api.consider(proposed)).errors.length && !despiteErrors) refusal = 'Correct the errors first.';
      else {
        desk.proposeSince(draft.version, proposal);
        leave();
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
    {#if hasForms}<Forms />{:else}<Text rows={24} />{/if}
  </div>
  <div class="beside">
    <section>
      <div class="head">
        <h2>What comes of it</h2>
        <span>
          {outcome.isWaiting ? 'is being worked out …' : desk.draft.proposals.length ? 'with your other changes' : ''}
        </span>
      </div>
      {#if outcome.error}<pre class="text red" role="alert">{outcome.error}</pre>
      {:else if outcome.value}<Consequences outcome={outcome.value} />
      {:else if !outcome.isWaiting}<p class="soft">{hasGaps ? 'Fill in the form.' : 'Nothing is changed yet.'}</p>{/if}
      <div class="buttons adds">
        <button class="main" disabled={isAdding || cluster.isCutOff} onclick={() => add(false)}>
          Add to your changes
        </button>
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
        <Text rows={10} />
      </section>
    {/if}
  </div>
</div>
