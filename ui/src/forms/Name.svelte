<script lang="ts">
  import { idOf } from '../model/language';
  import { getDraft } from './draft.svelte';
  import Row from './Row.svelte';

  let { at, about = '' }: { at: number; about?: string } = $props();
  const draft = getDraft();
  const name = $derived(idOf(draft.statements[at] ?? []));
</script>

<!-- On change, not on input: half of a name may be that of another object. -->
<Row
  label="Name"
  {about}
  error={/^([\p{L}_][\p{L}\d_.@-]*)?$/u.test(name)
    ? ''
    : 'A name begins with a letter, and has only letters, digits, - _ and .'}
>
  {#snippet children(id)}
    <input
      {id}
      value={name}
      spellcheck="false"
      autocapitalize="none"
      onchange={(event) => draft.rename(name, event.currentTarget.value.trim())}
    />
  {/snippet}
</Row>
