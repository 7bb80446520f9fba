<script lang="ts">
  import { GAP, idOf, isMachine, kindOf, named, word } from '../model/language';
  import type { Vocabulary } from '../model/types';
  import Icon from '../parts/Icon.svelte';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';
  import { OF_CLONES } from './fields';
  import Name from './Name.svelte';
  import Values from './Values.svelte';

  /** A group or a clone. */
  let { at, vocabulary }: { at: number; vocabulary: Vocabulary } = $props();
  const draft = getDraft();
  const words = $derived(draft.statements[at] ?? []);
  const isGroup = $derived(kindOf(words) === 'group');
  const members = $derived(named(words));
  /** The resources that are in no group or clone yet. */
  const free = $derived.by(() => {
    const held = draft.objects.filter((one) => /^(group|clone|ms|master|bundle)$/.test(kindOf(one))).flatMap(named);
    return draft.ids(
      (one) =>
        (kindOf(one) === 'primitive' || (kindOf(one) === 'group' && !isGroup)) &&
        !held.includes(idOf(one)) &&
        (isGroup || !isMachine(one)),
    );
  });
  const fields = $derived([...(isGroup ? [] : OF_CLONES), ...vocabulary.resource]);

  const set = (all: string[]) => draft.set(at, words.toSpliced(2, members.length, ...all.map(word)));
</script>

<section>
  <div class="head"><h2>{isGroup ? 'Group' : 'Clone'}</h2></div>
  <Name {at} />
  {#each members as member, place (place)}
    <div class="sentence">
      {isGroup ? (place ? 'then' : 'First start') : 'Run'}
      <Choice
        label="Member {place + 1}"
        value={member}
        among={free}
        choose={(name) => set(members.with(place, name))}
      />
      {#if !isGroup}on several hosts.{/if}
      {#if place}
        <button
          class="quiet"
          aria-label="Start {member} earlier"
          onclick={() => set(members.toSpliced(place - 1, 2, member, members[place - 1] ?? GAP))}
        >
          <Icon name="up" />
        </button>
      {/if}
      {#if members.length > 1}
        <button class="quiet" aria-label="Remove {member}" onclick={() => set(members.toSpliced(place, 1))}>
          <Icon name="x" />
        </button>
      {/if}
    </div>
  {/each}
  {#if isGroup}
    <button class="quiet" onclick={() => set([...members, GAP])}><Icon name="plus" />Add a member</button>
    <p class="soft">All members run on one host. If one stops, the later ones stop too.</p>
  {/if}
</section>
<Values
  {at}
  part="meta"
  title="{isGroup ? 'Group' : 'Clone'} options"
  {fields}
  first={isGroup ? [] : ['ordered', 'promotable']}
/>
