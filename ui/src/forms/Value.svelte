<script lang="ts">
  import { untrack } from 'svelte';

  import { cluster } from '../cluster.svelte';
  import { DROPPED, HIDDEN } from '../model/language';
  import type { Field } from '../model/types';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';
  import Row from './Row.svelte';

  /** One parameter or option of the object `owner`. An empty value is not set. */
  let { field, owner, value, set }: { field: Field; owner: string; value: string; set: (value: string) => void } =
    $props();
  const draft = getDraft();
  const key = $derived(`${owner} ${field.name}`);
  let wasHidden = $state(untrack(() => value === HIDDEN));
  let isShown = $state(false);

  const KINDS: Partial<Record<string, string>> = {
    string: 'text',
    boolean: 'yes or no',
    select: 'choice',
    nonnegative_integer: 'integer',
  };
  const isTime = $derived(['time', 'duration', 'timeout'].includes(field.kind));
  const hint = $derived(
    field.is_required ? 'required' : isTime ? 'time, such as 30s' : (KINDS[field.kind] ?? field.kind),
  );
  const YES = /^(true|yes|on|y|1)$/i;
  const standard = $derived(
    field.kind === 'boolean' && field.default ? (YES.test(field.default) ? 'Yes' : 'No') : field.default,
  );
  const unset = $derived(standard ? `Default (${standard})` : 'Not set');
  const error = $derived(
    draft.notes
      .filter(
        (note) => note.includes(owner) && (note.includes(`\`${field.name}\``) || note.includes(` ${field.name}=`)),
      )
      .map((note) => note.replace(`${owner}: `, '').replaceAll('`', ''))
      .join('. '),
  );
  const hosts = $derived(Object.keys(cluster.view?.hosts ?? {}));
  const offers = $derived(/^(pcmk_host_list|hostlist|hostname)$/.test(field.name) ? [...hosts, hosts.join(' ')] : []);

  function typeSecret(typed: string): void {
    draft.secrets[key] = typed;
    set(typed ? DROPPED : wasHidden ? HIDDEN : '');
  }
</script>

<Row label={field.name} {hint} about={field.about} help={field.help} {error}>
  {#snippet children(id, aria)}
    {#if field.kind === 'boolean'}
      <Choice {id} {aria} {value} among={{ '': unset, true: 'Yes', false: 'No' }} choose={set} />
    {:else if field.choices.length}
      <Choice
        {id}
        {aria}
        {value}
        among={{ '': unset, ...Object.fromEntries(field.choices.map((one) => [one, one])) }}
        choose={set}
      />
    {:else if field.is_secret || wasHidden}
      <input
        {id}
        {...aria}
        type={isShown ? 'text' : 'password'}
        autocomplete="new-password"
        value={value === DROPPED ? (draft.secrets[key] ?? '') : value === HIDDEN ? '' : value}
        placeholder={value === HIDDEN ? 'Unchanged' : value ? 'Enter it again' : unset}
        oninput={(event) => typeSecret(event.currentTarget.value)}
      />
      {#if value === HIDDEN}
        <button aria-label="Remove {field.name}" onclick={() => ((wasHidden = false), set(''))}>Remove</button>
      {:else}
        <button aria-label="Show {field.name}" aria-pressed={isShown} onclick={() => (isShown = !isShown)}>Show</button>
      {/if}
    {:else}
      <input
        {id}
        {...aria}
        {value}
        placeholder={unset}
        list={offers.length ? `${id}-offers` : undefined}
        spellcheck="false"
        autocapitalize="none"
        oninput={(event) => set(event.currentTarget.value)}
      />
      {#if offers.length}
        <datalist id="{id}-offers">
          {#each offers as offer, at (at)}<option value={offer}></option>{/each}
        </datalist>
      {/if}
    {/if}
  {/snippet}
</Row>
