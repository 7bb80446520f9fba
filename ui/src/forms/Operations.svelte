<script lang="ts">
  import { kindOf, pairsOf, parse, parts, withPair, word, type Word } from '../model/language';
  import type { Agent } from '../model/types';
  import Icon from '../parts/Icon.svelte';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';

  let { at, agent }: { at: number; agent: Agent | undefined } = $props();
  const draft = getDraft();
  const all = $derived(parts(draft.statements[at] ?? []));
  const actions = $derived(
    (agent?.actions ?? [])
      .map(({ name }) => name)
      .filter((name, place, all) => all.indexOf(name) === place && !/^(meta|valid)/.test(name)),
  );

  function set(place: number, words: Word[]): void {
    // An operation's own parameters follow it, and go with it.
    const next = all.findIndex((one, later) => later > place && !kindOf(one).startsWith('op_'));
    draft.set(at, all.toSpliced(place, words.length ? 1 : (next < 0 ? all.length : next) - place, words).flat());
  }
</script>

<section>
  <div class="head">
    <h2>Operations</h2>
    <button class="quiet" onclick={() => draft.set(at, [...all.flat(), ...parse('op monitor interval=30s')])}>
      <Icon name="plus" />Add an operation
    </button>
  </div>
  {#each all as words, place (place)}
    {#if kindOf(words) === 'op'}
      {const name = $derived(words[1]?.text ?? '')}
      {const given = $derived(pairsOf(words))}
      <div class="sentence">
        <Choice
          label="Operation"
          value={name}
          among={actions}
          choose={(other) =>
            set(place, withPair(words.with(1, word(other)), 'interval', other === 'monitor' ? '30s' : '0s'))}
        />
        {#each name === 'monitor' ? [['interval', 'every'], ['timeout', 'with timeout']] : [['timeout', 'with timeout']] as [option = '', text] (option)}
          {text}
          <input
            class="short"
            aria-label="{option} of {name}"
            value={given.get(option) ?? ''}
            oninput={(event) => set(place, withPair(words, option, event.currentTarget.value))}
          />
        {/each}
        <span class="soft">
          {[...given]
            .filter(([one]) => one !== 'interval' && one !== 'timeout')
            .map((one) => one.join('='))
            .join(' ')}
        </span>
        <button class="quiet" aria-label="Remove the operation {name}" onclick={() => set(place, [])}>
          <Icon name="x" />
        </button>
      </div>
    {/if}
  {/each}
  {#if !all.some((words) => kindOf(words) === 'op' && words[1]?.text === 'monitor')}
    <p class="soft">Without a monitor operation, a failure of this resource is not detected.</p>
  {/if}
</section>
