<script lang="ts">
  import { idOf, print, type Word } from '../model/language';
  import { follows, inWords, sentenceOf } from '../model/sentences';

  /** A constraint as a sentence, with its effect. */
  let { words }: { words: Word[] } = $props();
  const sentence = $derived(sentenceOf(words));
</script>

{#if sentence}
  <div>
    <b>{inWords(sentence)}</b> <small>{idOf(words)}</small>
    <p class="soft">{follows(sentence)}</p>
  </div>
{:else}<pre class="rule">{print(words)}</pre>{/if}
