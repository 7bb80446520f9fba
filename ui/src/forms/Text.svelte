<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { pasted, statements } from '../model/language';
  import { getDraft } from './draft.svelte';

  /** The draft in the crm language, with the shell's completion. */
  let { rows }: { rows: number } = $props();
  const draft = getDraft();
  const id = $props.id();
  let area: HTMLTextAreaElement;
  /** The statement up to the cursor, while completions are shown. */
  let typed = $state<string | null>(null);
  let chosen = $state(-1);
  const found = asked(() => typed, api.complete, 150);
  const offers = $derived(
    typed !== null && !found.isWaiting
      ? (found.value?.words ?? []).filter(({ text }) => text !== found.value?.begun)
      : [],
  );

  function offer(): void {
    const before = area.value.slice(0, area.selectionStart);
    typed = before.slice(statements(before).at(-1)?.start ?? 0);
    chosen = -1;
  }

  function take(text: string): void {
    const end = area.selectionStart;
    area.setRangeText(/[=:]$/.test(text) ? text : `${text} `, end - (found.value?.begun.length ?? 0), end, 'end');
    draft.write(area.value);
    offer();
  }

  /** Tab and Enter keep their meaning until a completion is chosen with the arrows. */
  function onKey(event: KeyboardEvent): void {
    const step = offers.length ? { ArrowDown: 1, ArrowUp: -1 }[event.key] : undefined;
    const target = offers[chosen];
    if (event.ctrlKey && event.key === ' ') offer();
    else if (step) chosen = Math.max(0, Math.min(offers.length - 1, chosen + step));
    else if (target && ['Enter', 'Tab'].includes(event.key)) take(target.text);
    else return void (/^(Escape|Arrow|Home|End|Page)/.test(event.key) && (typed = null));
    event.preventDefault();
  }

  function onInput(): void {
    draft.write(area.value);
    if (/\S/.test(area.value.charAt(area.selectionStart - 1))) offer();
    else typed = null;
  }

  /** Selects the word at a line and column. */
  export function show(line: number, column: number): void {
    const at = area.value.split('\n', line - 1).reduce((sum, one) => sum + one.length + 1, 0) + column - 1;
    // A browser scrolls to the cursor when it takes the focus.
    area.setSelectionRange(at, at);
    area.focus();
    area.setSelectionRange(at, at + (/^\S*/.exec(area.value.slice(at))?.[0].length ?? 0));
  }

  function onPaste(event: ClipboardEvent): void {
    const text = event.clipboardData?.getData('text') ?? '';
    if (!text.trim().includes(' ') || pasted(text) === text) return;
    event.preventDefault();
    area.setRangeText(pasted(text), area.selectionStart, area.selectionEnd, 'end');
    draft.write(area.value);
  }

  $effect(() => document.getElementById(`${id}-${chosen}`)?.scrollIntoView({ block: 'nearest' }));
</script>

<textarea
  bind:this={area}
  class="code"
  {rows}
  value={draft.text}
  aria-label="Configuration text"
  aria-autocomplete="list"
  aria-controls={offers.length ? id : undefined}
  aria-activedescendant={offers[chosen] ? `${id}-${chosen}` : undefined}
  spellcheck="false"
  autocapitalize="none"
  oninput={onInput}
  onpaste={onPaste}
  onkeydown={onKey}
  onblur={() => (typed = null)}
  onpointerdown={() => (typed = null)}></textarea>
{#if offers.length}
  <div {id} class="offers" role="listbox" aria-label="Completions" tabindex="-1">
    {#each offers as { text, about }, at (at)}
      <div
        id="{id}-{at}"
        role="option"
        tabindex="-1"
        aria-selected={at === chosen}
        onmousedown={(event) => (event.preventDefault(), take(text))}
      >
        <code>{text}</code><span>{about}</span>
      </div>
    {/each}
  </div>
{:else}
  <p class="small">
    <kbd>Ctrl Space</kbd> shows completions. Choose one with <kbd>↓</kbd> and <kbd>Enter</kbd>. ****** keeps a stored
    secret.
  </p>
{/if}
