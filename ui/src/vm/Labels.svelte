<script lang="ts">
  import { tick } from 'svelte';

  import { putVm, type VmDetails } from '../api/vm';
  import { messageOf } from '../asked.svelte';
  import { parseTags } from '../model/vm';
  import Card from '../parts/Card.svelte';
  import Icon from '../parts/Icon.svelte';
  import Problem from '../parts/Problem.svelte';
  import Tags from './Tags.svelte';

  /** A VM's notes and tags, with their editor. */
  let { name, details }: { name: string; details: VmDetails } = $props();
  const WAIT_SECONDS = 20;
  const current = $derived({ notes: details.notes, tags: details.tags.join(' ') });
  /** The input, and the values that it began with. */
  let form = $state<{ notes: string; tags: string; base: { notes: string; tags: string } } | null>(null);
  let isSaving = $state(false);
  let error = $state('');
  let area = $state<HTMLTextAreaElement>();
  let button = $state<HTMLButtonElement>();
  const changed = $derived((['notes', 'tags'] as const).filter((field) => form && form[field] !== form.base[field]));
  const conflicts = $derived(isSaving ? [] : changed.filter((field) => form?.base[field] !== current[field]));

  async function setEditing(isOn: boolean): Promise<void> {
    form = isOn ? { ...current, base: current } : null;
    error = '';
    await tick();
    (isOn ? area : button)?.focus();
  }

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (!form) return;
    const settings = {
      notes: changed.includes('notes') ? form.notes.trimEnd() : null,
      tags: changed.includes('tags') ? parseTags(form.tags) : null,
    };
    [isSaving, error] = [true, ''];
    try {
      await putVm(name, details.etag, settings, `?wait=${WAIT_SECONDS}`);
      await setEditing(false);
    } catch (failure) {
      error = messageOf(failure);
    } finally {
      isSaving = false;
    }
  }
</script>

<Card title="Notes and tags">
  {#snippet actions()}
    {#if !form}
      <button class="quiet" bind:this={button} aria-label="Edit notes and tags" onclick={() => setEditing(true)}>
        <Icon name="edit" />Edit
      </button>
    {/if}
  {/snippet}
  {#if form}
    <form onsubmit={save}>
      <label>Notes<textarea rows="5" bind:this={area} bind:value={form.notes}></textarea></label>
      <label>
        Tags<input bind:value={form.tags} placeholder="prod shop" autocapitalize="none" spellcheck="false" />
      </label>
      {#each conflicts as field (field)}
        <div class="notice tone-warning" role="alert">
          <b>The {field} were changed meanwhile.</b>
          <p class="notes">{current[field] || 'They are now empty.'}</p>
        </div>
      {/each}
      {#if error}<Problem {error} />{/if}
      <div class="actions">
        <button class="main" disabled={isSaving || changed.length === 0}>
          {isSaving ? 'Saving…' : conflicts.length ? 'Overwrite' : 'Save'}
        </button>
        <button type="button" onclick={() => setEditing(false)}>Cancel</button>
      </div>
    </form>
  {:else}
    <div class="shown">
      <p class={['notes', { soft: !details.notes }]}>{details.notes || 'No notes'}</p>
      {#if details.tags.length}<Tags tags={details.tags} />{:else}<p class="soft">No tags</p>{/if}
    </div>
  {/if}
</Card>

<style>
  form,
  label,
  .shown {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--s3);
  }
  label {
    gap: var(--s1);
  }
  textarea {
    padding: var(--s2);
    resize: vertical;
  }
  .notes {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
</style>
