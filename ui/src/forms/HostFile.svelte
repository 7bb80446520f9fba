<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { hostFiles } from '../api/images';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { listed, parentOf, split, type HostFile } from '../model/files';
  import { bytes } from '../model/format';
  import Icon from '../parts/Icon.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import Choice from './Choice.svelte';
  import Row from './Row.svelte';

  /** Chooses a file of a host from a list. Typing a path lists its folder, and can name a file that is not listed. */
  type Props = {
    /** With `folder`, the open folder is the choice, and a typed one need not exist. */
    kinds: readonly ('vm' | 'iso' | 'disk' | 'folder')[];
    host: string;
    /** Empty until a file is chosen. */
    path: string;
    label?: string;
    about?: string;
    error?: string | undefined;
    isHostFixed?: boolean;
    /** The folder that is listed first. By default, the pools and the usual places. */
    start?: string;
  };
  let {
    kinds,
    host = $bindable(),
    path = $bindable(),
    label = 'File',
    about = '',
    error,
    isHostFixed = false,
    start = '',
  }: Props = $props();
  let text = $state(untrack(() => path));
  let place = $state(untrack(() => ({ folder: start || split(path).folder, filter: '' })));
  let list = $state<HTMLElement>();
  /** The entry that the Tab key leads to. */
  let focused = $state(0);
  let wantsFocus = false;

  const wantsFolder = $derived(kinds.includes('folder'));
  const hosts = $derived(
    Object.entries(cluster.view?.hosts ?? {}).flatMap(([name, { state }]) =>
      ['offline', 'unclean', 'daemon lost'].includes(state) ? [] : name,
    ),
  );
  const found = asked(
    () => (host ? { host, folder: place.folder } : null),
    (wanted) => hostFiles(wanted.host, wanted.folder),
  );
  const shown = $derived(listed(found.value?.entries ?? [], kinds, place.filter));
  const entry = $derived(focused < shown.length ? focused : 0);

  function open(folder: string): void {
    [path, text, place, focused] = ['', folder && folder.replace(/\/?$/, '/'), { folder, filter: '' }, 0];
    if (wantsFolder) path = folder;
  }

  /** The second click of a double click would hit an entry of the next folder. */
  function pick({ kind, path: own }: HostFile, { detail }: MouseEvent): void {
    if (detail > 1) return;
    wantsFocus = kind === 'folder';
    if (wantsFocus) open(own);
    else path = text = own;
  }

  /** Takes the typed path. Without Enter, the start of a listed name is not yet a choice. */
  function commit(isEntered: boolean): void {
    const typed = text.trim();
    const exact = shown.find((one) => one.path === typed);
    if (wantsFolder && !isEntered) return;
    if (exact?.kind === 'folder') open(typed);
    else if (/^\/.*[^/]$/.test(typed) && (isEntered || exact || !shown.length)) path = typed;
  }

  function onFieldKey(event: KeyboardEvent): void {
    if (event.key === 'Enter') commit(true);
    else if (event.key === 'ArrowDown') focus(0);
    else return;
    event.preventDefault();
  }

  function focus(at: number): void {
    focused = Math.max(0, Math.min(shown.length - 1, at));
    (list?.querySelectorAll<HTMLElement>('li button')[focused] ?? list?.querySelector('button'))?.focus();
  }

  function onListKey(event: KeyboardEvent): void {
    const steps: Record<string, number> = { ArrowDown: entry + 1, ArrowUp: entry - 1, Home: 0, End: shown.length - 1 };
    const next = steps[event.key];
    if (next === undefined) return;
    event.preventDefault();
    focus(next);
  }

  // The button of an opened folder is gone, so the focus moves to what that folder has.
  $effect(() => {
    void found.value;
    if (wantsFocus) void tick().then(() => focus(0));
    wantsFocus = false;
  });
</script>

{#if !isHostFixed}
  <Row label="Host">
    {#snippet children(id)}
      <Choice {id} value={host} among={hosts} choose={(other) => ((host = other), open(''))} />
    {/snippet}
  </Row>
{/if}
<Row {label} {about} {error}>
  {#snippet children(id, aria)}
    <input
      {id}
      {...aria}
      bind:value={
        () => text, (typed) => ([path, text, place] = [wantsFolder ? typed.trim() : '', typed, split(typed.trim())])
      }
      onchange={() => commit(false)}
      onkeydown={onFieldKey}
      placeholder="Choose below, or type a path"
      spellcheck="false"
      autocapitalize="none"
      autocomplete="off"
    />
  {/snippet}
</Row>
<div class="files indented" role="group" aria-label="Files of {host}" bind:this={list}>
  <div class="actions folder">
    <button type="button" class="quiet" onclick={() => open('')}>Places</button>
    <button type="button" class="quiet" aria-disabled={!place.folder} onclick={() => open(parentOf(place.folder))}>
      <Icon name="up" />Up
    </button>
    <b>{place.folder}</b>
  </div>
  <ul aria-busy={found.isWaiting}>
    {#each shown as one, at (one.path)}
      <li>
        <button
          type="button"
          class="quiet"
          tabindex={at === entry ? 0 : -1}
          aria-current={one.path === path}
          onclick={(event) => pick(one, event)}
          onfocus={() => (focused = at)}
          onkeydown={onListKey}
        >
          <span>{one.name}</span>
          {#if one.kind === 'folder'}<small>Folder</small><Icon name="right" />
          {:else}<small>{bytes(one.bytes ?? 0)}</small>{/if}
        </button>
      </li>
    {/each}
  </ul>
  <div class="note">
    <Waiting on={found} what="the files of {host}" />
    {#if found.value?.is_truncated}<p class="soft">Not all files are listed. Type the path of another one.</p>
    {:else if found.value && !shown.length}<p class="soft">No matching {wantsFolder ? 'folders' : 'files'}</p>{/if}
  </div>
</div>

<style>
  .files {
    margin-bottom: var(--s2);
    border: 1px solid var(--line);
    border-radius: var(--radius);
    overflow-wrap: anywhere;
  }
  .folder {
    gap: 0 var(--s1);
    border-bottom: 1px solid var(--line);
  }
  ul {
    max-height: calc(7.5 * var(--control));
    overflow-y: auto;
  }
  li button {
    width: 100%;
    border-radius: 0;
    text-align: left;
    white-space: normal;
    outline-offset: -2px;
  }
  li span {
    flex: 1;
    min-width: 0;
  }
  li [aria-current='true'] {
    background: var(--accent-soft);
    font-weight: 600;
  }
  .note:has(:global(p)) {
    padding: var(--s2) var(--s3);
  }
</style>
