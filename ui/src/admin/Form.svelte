<script lang="ts">
  import { tick, type Snippet } from 'svelte';

  import { messageOf } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import type { Errors } from '../model/fields';
  import Card from '../parts/Card.svelte';
  import Loading from '../parts/Loading.svelte';
  import Problem from '../parts/Problem.svelte';

  /** A form in a card. `children` gets the errors by field, from the first attempt to submit. */
  type Props = {
    title: string;
    verb: string;
    errors: Errors;
    submit: () => Promise<void>;
    cancel: () => void;
    children: Snippet<[Errors]>;
  };
  let { title, verb, errors, submit, cancel, children }: Props = $props();
  let form: HTMLFormElement;
  let wasTried = $state(false);
  let isSending = $state(false);
  let refusal = $state('');
  const shown = $derived(wasTried ? errors : {});
  const isInvalid = $derived(Object.keys(shown).length > 0);

  async function send(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    [wasTried, refusal] = [true, ''];
    await tick();
    if (isInvalid) return form.querySelector<HTMLElement>('[aria-invalid=true]')?.focus();
    isSending = true;
    await submit().catch((error: unknown) => (refusal = cluster.sentence(messageOf(error))));
    isSending = false;
  }

  $effect(() => {
    const opener = document.activeElement;
    form.querySelector<HTMLElement>('input, select')?.focus();
    return () => void (opener instanceof HTMLElement && opener.focus());
  });
</script>

<Card {title} tone="busy">
  <form bind:this={form} novalidate onsubmit={send} oninput={() => (refusal = '')}>
    {@render children(shown)}
    {#if refusal}<Problem error={refusal} />{/if}
    <div class="actions">
      <button class={{ main: !isInvalid && !refusal }} disabled={isInvalid || isSending || cluster.isCutOff}>
        {verb}
      </button>
      <button type="button" onclick={cancel}>Cancel</button>
      {#if isSending}<Loading text="Checking…" />{:else if isInvalid}<span class="red">
          Correct the marked fields.
        </span>{/if}
    </div>
  </form>
</Card>

<style>
  form {
    max-width: 760px;
  }
  .actions {
    margin-top: var(--s3);
  }
</style>
