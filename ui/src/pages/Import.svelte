<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import Row from '../forms/Row.svelte';
  import VmChange from '../forms/VmChange.svelte';
  import Coded from '../parts/Coded.svelte';

  let { given }: { given: string } = $props();
  const named = untrack(() => given.split(/[\s,]+/).filter(Boolean));
  let ticked = $state(named.length ? named : null);
  let definition = $state('');
  const found = asked(
    () => true,
    () => api.considerGuest({ wish: { change: 'import', names: [], definition: null }, restrict: true }),
  );
  const names = $derived([...new Set([...named, ...(found.value?.names ?? [])])]);
  /** At first all are ticked, unless a definition is given. */
  const chosen = $derived(ticked ?? (definition.trim() ? [] : names));
  const toggle = (name: string) =>
    (ticked = chosen.includes(name) ? chosen.filter((one) => one !== name) : [...chosen, name]);
</script>

<div class="answer-head">
  <h1>Import machines</h1>
  <p>Those that run keep running, and the others stay off.</p>
</div>
{#if found.error}<p class="red" role="alert"><Coded text={found.error} /></p>{/if}
<div class="split editor narrow">
  <div>
    <fieldset class="ticks">
      <legend>Guests of libvirt or xl</legend>
      {#each names as name (name)}
        <label><input type="checkbox" checked={chosen.includes(name)} onchange={() => toggle(name)} /> {name}</label>
      {:else}{found.isWaiting ? 'The hosts are asked …' : 'There are none that could be imported.'}{/each}
    </fieldset>
    {#each found.value?.refused_in_form ?? [] as why, at (at)}<p class="step soft">
        Not offered: <Coded text={why} />
      </p>{/each}
    <Row label="Or a definition" about="The XML of a libvirt domain, or a file of xl.">
      {#snippet children(id)}<textarea {id} class="code" rows="14" bind:value={definition} spellcheck="false"
        ></textarea>{/snippet}
    </Row>
  </div>
  <VmChange
    request={chosen.length || definition.trim()
      ? { change: 'import', names: chosen, definition: definition.trim() || null }
      : null}
    idle="Tick a guest, or paste a definition."
    verb="Import"
    next="/"
  />
</div>
