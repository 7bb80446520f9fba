<script lang="ts">
  import { kindOf, parse, word, type Word } from '../model/language';
  import Icon from '../parts/Icon.svelte';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';
  import Name from './Name.svelte';

  /** A role with its permissions, or a user or group with its roles. */
  let { at }: { at: number } = $props();
  const draft = getDraft();
  const RIGHTS = { read: 'Allow reading', write: 'Allow changing', deny: 'Deny access to' };
  const words = $derived(draft.statements[at] ?? []);
  /** The head, and each permission. */
  const lines = $derived(
    words.reduce<Word[][]>(
      (all, one, place) =>
        place > 1 && one.raw in RIGHTS ? [...all, [one]] : all.with(-1, [...(all.at(-1) ?? []), one]),
      [[]],
    ),
  );
  const targets = $derived({
    cib: 'everything',
    'type:resources': 'all resources',
    'type:constraints': 'all constraints',
    status: 'the status',
    ...Object.fromEntries(
      draft.resources.flatMap((id) => [
        [`ref:${id}`, id],
        [`meta:${id}:target-role`, `whether ${id} runs (start, stop)`],
        [`xpath:"//rsc_location[@rsc='${id}']"`, `where ${id} runs (move, ban, restart)`],
      ]),
    ),
  });
  const set = (place: number, line: Word[]) => draft.set(at, lines.with(place, line).flat());
  const has = (role: string) => words.slice(2).some(({ text }) => text === role);
  const toggle = (role: string) =>
    draft.set(at, has(role) ? words.filter(({ text }, place) => place < 2 || text !== role) : [...words, word(role)]);
</script>

{#if kindOf(words) === 'role'}
  <Name {at} />
  {#each lines as [right, ...target], place (place)}
    {#if place && right}
      <div class="sentence">
        <Choice
          label="Access {place}"
          value={right.text}
          among={RIGHTS}
          choose={(other) => set(place, [word(other), ...target])}
        />
        <Choice
          label="Object {place}"
          value={target.map(({ raw }) => raw).join(' ')}
          among={targets}
          choose={(other) => set(place, [right, ...parse(other)])}
        />
        <button class="quiet" aria-label="Remove permission {place}" onclick={() => set(place, [])}>
          <Icon name="x" />
        </button>
      </div>
    {/if}
  {/each}
  <button class="quiet" onclick={() => draft.set(at, [...words, ...parse('write cib')])}>
    <Icon name="plus" />Add a permission
  </button>
  <p class="soft">The most specific permission applies. To use an XPath, edit the text.</p>
{:else}
  <Name {at} about="The account's name on the hosts. To log in, a user must be in the group haclient." />
  <fieldset class="ticks">
    <legend>Roles</legend>
    {#each draft.ids((one) => kindOf(one) === 'role') as role (role)}
      <label><input type="checkbox" checked={has(role)} onchange={() => toggle(role)} /> {role}</label>
    {:else}No roles yet. Add a custom role first.{/each}
  </fieldset>
{/if}
