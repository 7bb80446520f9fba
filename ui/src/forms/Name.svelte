<script lang="ts">
  import { idOf } from '../model/language';
  import { getDraft } from './draft.svelte';
  import Row from './Row.svelte';

  let { at, about = '' }: { at: number; about?: string } = $props();
  const draft = getDraft();
  const name = $derived(idOf(draft.statements[at] ?? []));
</script>

<!-- Rename on change, because a partly typed name may be that of another object. -->
<Row
  label="Name"
  {about}
  error={/^([\p{L}_][\p{L}\d_.@-]*)?$/u.test(name)
    ? ''
    : 'Use letters, digits, dots, - and _, and begin with a letter.'}
>
  {#snippet children(id, aria)}
    <input
      {id}
      {...aria}
      value={name}
      spellcheck="false"
      autocapitalize="none"
      onchange={(event) => draft.rename(name, event.currentTarget.value.trim())}
    />
  {/snippet}
</Row>
