<script lang="ts">
  import { untrack } from 'svelte';

  import Input from '../forms/Input.svelte';
  import Row from '../forms/Row.svelte';
  import Wished from '../forms/Wished.svelte';

  let { given }: { given: string } = $props();
  let names = $state(untrack(() => given));
  let definition = $state('');
</script>

<div class="answer-head">
  <h1>Import machines</h1>
  <p>Those that run keep running, and the others stay off.</p>
</div>
<div class="split editor narrow">
  <div>
    <Input
      label="Names"
      bind:value={names}
      placeholder="all that are no resources yet"
      about="Guests that libvirt or xl has on any host."
    />
    <Row label="Or a definition" about="The XML of a libvirt domain, or a file of xl.">
      {#snippet children(id)}<textarea {id} class="code" rows="14" bind:value={definition} spellcheck="false"
        ></textarea>{/snippet}
    </Row>
  </div>
  <Wished
    wish={{ change: 'import', names: names.split(/[\s,]+/).filter(Boolean), definition: definition.trim() || null }}
    idle=""
    verb="Import"
    next="/"
  />
</div>
