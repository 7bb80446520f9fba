<script lang="ts">
  import { idOf, print, type Word } from '../model/language';
  import { follows, inWords, sentenceOf } from '../model/sentences';

  /** A constraint as a sentence, with what follows from it. */
  let { words }: { words: Word[] } = $props();
  const sentence = $derived(sentenceOf(words));
</script>

{#if sentence}
  <div>
    <b>{inWords(sentence)}</b> <small>{idOf(words)}</small>
    <p>{follows(sentence)}</p>
  </div>
{:else}<pre class="rule">{print(words)}</pre>{/if}
