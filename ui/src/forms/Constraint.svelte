<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { freeId, GAP } from '../model/language';
  import {
    follows,
    isUnary,
    nameFor,
    OPERATORS,
    repeatedMember,
    strength,
    verbs,
    scoreFor,
    isSet,
    wordsOf,
    type Condition,
    type Member,
    type Sentence,
  } from '../model/sentences';
  import Icon from '../parts/Icon.svelte';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';
  import Row from './Row.svelte';

  let { at, sentence }: { at: number; sentence: Sentence } = $props();
  const draft = getDraft();
  const { kind, members, conditions } = $derived(sentence);
  const errorId = $props.id();
  const repeated = $derived(repeatedMember(sentence));
  const isOneWay = $derived(kind === 'colocation' && !isSet(sentence));
  const hosts = $derived(Object.keys(cluster.view?.hosts ?? {}));
  const ROLES = { '': 'runs', Promoted: 'is promoted', Unpromoted: 'is not promoted' };
  const ACTIONS = { '': 'start', stop: 'stop', promote: 'promote', demote: 'demote' };

  /** A new constraint's id is derived from its content, until the user types one. */
  function set(change: Partial<Sentence>): void {
    const next = { ...sentence, ...change };
    const taken = draft.ids().filter((id) => id !== sentence.id);
    const isMade =
      change.id === undefined && draft.isNew(sentence.id) && sentence.id === freeId(nameFor(sentence), taken);
    draft.set(at, wordsOf(isMade ? { ...next, id: freeId(nameFor(next), taken) } : next));
  }

  function setMember(place: number, change: Partial<Member>): void {
    const all = members.map((one, other) => (other === place ? { ...one, ...change } : one));
    // An action that is left out is that of the first member.
    set({
      members:
        kind === 'order' && all.some(({ suffix }) => suffix)
          ? all.map((one) => ({ ...one, suffix: one.suffix || 'start' }))
          : all,
    });
  }

  const setCondition = (place: number, change: Partial<Condition>) =>
    set({ conditions: conditions.map((one, other) => (other === place ? { ...one, ...change } : one)) });
  const setOption = (name: string, value: string) => set({ options: new Map([...sentence.options, [name, value]]) });
</script>

{#snippet member(place: number)}
  <Choice
    label="Resource {place + 1}"
    value={members[place]?.name ?? GAP}
    among={draft.resources}
    aria={members[place]?.name === repeated ? { 'aria-invalid': true, 'aria-describedby': errorId } : {}}
    choose={(name) => setMember(place, { name })}
  />
{/snippet}
{#snippet verb()}
  <Choice
    label="Strength"
    value={strength(sentence)}
    among={verbs(sentence)}
    choose={(wanted) => set({ score: scoreFor(sentence, wanted) })}
  />
{/snippet}

<div class="constraint" role="group" aria-label={sentence.id}>
  <div class="sentence">
    {#if kind === 'order'}
      {#each members as { suffix }, place (place)}
        {strength(sentence) === 'Serialize' ? (place ? 'and' : '') : place ? 'then' : 'First'}
        <Choice
          label="Action {place + 1}"
          value={(suffix || (members[0]?.suffix ?? '')).replace('start', '')}
          among={ACTIONS}
          choose={(suffix) =>
            setMember(place, { suffix: suffix || (members.some((one) => one.suffix) ? 'start' : '') })}
        />
        {@render member(place)}
      {/each}
      {@render verb()}
    {:else if isSet(sentence)}
      {#each members.keys() as place (place)}{@render member(place)}{/each}
      {@render verb()}
    {:else}
      {@render member(0)}
      {@render verb()}
      {#if kind === 'colocation'}
        {@render member(1)}
        <Choice
          label="Role 2"
          value={members[1]?.suffix ?? ''}
          among={ROLES}
          choose={(suffix) => setMember(1, { suffix })}
        />
      {/if}
      {#if conditions.length}hosts where{:else if kind === 'location'}
        <Choice label="Host" value={sentence.host} among={hosts} choose={(host) => set({ host })} />
      {/if}
    {/if}
    <button class="quiet" aria-label="Remove {sentence.id}" onclick={() => draft.set(at, [])}><Icon name="x" /></button>
  </div>
  {#each conditions as { attribute, operator, value }, place (place)}
    <div class="sentence">
      {#if place}<Choice
          label="Operator"
          value={sentence.joiner}
          among={['and', 'or']}
          choose={(one) => set({ joiner: one === 'or' ? 'or' : 'and' })}
        />{/if}
      <input
        class="short"
        aria-label="Attribute {place + 1}"
        value={attribute}
        oninput={(event) => setCondition(place, { attribute: event.currentTarget.value })}
      />
      <Choice
        label="Comparison {place + 1}"
        value={operator}
        among={OPERATORS}
        choose={(operator) => setCondition(place, { operator })}
      />
      {#if !isUnary(operator)}
        <input
          class="short"
          aria-label="Value {place + 1}"
          {value}
          oninput={(event) => setCondition(place, { value: event.currentTarget.value })}
        />
      {/if}
      {#if conditions.length > 1}
        <button
          class="quiet"
          aria-label="Remove condition {place + 1}"
          onclick={() => set({ conditions: conditions.toSpliced(place, 1) })}
        >
          <Icon name="x" />
        </button>
      {/if}
    </div>
  {/each}
  {#if repeated}<p class="red" id={errorId}>A rule cannot relate {repeated} to itself. Choose another resource.</p>
  {:else if members.every(({ name }) => name !== GAP)}<p class={{ soft: !isOneWay }}>{follows(sentence)}</p>
  {:else if isOneWay}<p>
      The rule is one-way: the second resource is placed first, and the first one follows it or gives way.
    </p>{/if}
  <details class="help">
    <summary>Advanced</summary>
    <Row label="ID">
      {#snippet children(id)}<input
          {id}
          value={sentence.id}
          oninput={(event) => set({ id: event.currentTarget.value })}
        />{/snippet}
    </Row>
    {#if kind === 'order'}
      <Row label="Symmetrical" about="The resources stop in the reverse order.">
        {#snippet children(id)}
          <Choice
            {id}
            value={sentence.options.get('symmetrical') ?? ''}
            among={{ '': 'Yes', false: 'No' }}
            choose={(value) => setOption('symmetrical', value)}
          />
        {/snippet}
      </Row>
    {:else}
      <Row label="Score" about="A number, inf or -inf. A rule can also use a host attribute, such as pingd.">
        {#snippet children(id)}<input
            {id}
            value={sentence.score}
            oninput={(event) => set({ score: event.currentTarget.value })}
          />{/snippet}
      </Row>
    {/if}
    {#if conditions.length}
      <button
        class="quiet"
        onclick={() =>
          set({ conditions: [...conditions, { attribute: '#uname', operator: 'eq', value: hosts[0] ?? '' }] })}
      >
        <Icon name="plus" />Add a condition
      </button>
      <p class="soft">Use a host attribute such as #uname or pingd, or date for the time.</p>
    {:else if kind !== 'location'}
      <button
        class="quiet"
        onclick={() =>
          set({
            members: [
              ...(kind === 'colocation' && !isSet(sentence) ? members.toReversed() : members),
              { name: GAP, suffix: '' },
            ],
          })}
      >
        <Icon name="plus" />Add a resource
      </button>
    {/if}
  </details>
</div>
