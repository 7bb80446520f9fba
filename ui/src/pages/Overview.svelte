<script lang="ts">
  import { untrack } from 'svelte';

  import { actions } from '../actions.svelte';
  import { assumed } from '../assumed.svelte';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { focusRow } from '../keys';
  import { columns, headline, isLarge, onNoHost } from '../model/board';
  import { fencingTile, hostTile, protectionTile, storageTile, vmTile, whatIf } from '../model/overview';
  import { remoteNodes } from '../model/remotes';
  import { route, toBoard, toMove, type Look } from '../model/route';
  import type { View } from '../model/types';
  import { moving } from '../moving.svelte';
  import Activity from '../parts/Activity.svelte';
  import Busiest from '../parts/Busiest.svelte';
  import Card from '../parts/Card.svelte';
  import Dots from '../parts/Dots.svelte';
  import HostColumn from '../parts/HostColumn.svelte';
  import Icon from '../parts/Icon.svelte';
  import List from '../parts/List.svelte';
  import LoadCharts from '../parts/LoadCharts.svelte';
  import Page from '../parts/Page.svelte';
  import Problems from '../parts/Problems.svelte';
  import Remote from '../parts/Remote.svelte';
  import Selected from '../parts/Selected.svelte';
  import Tile from '../parts/Tile.svelte';
  import VmRow from '../parts/VmRow.svelte';
  import { protection } from '../protection.svelte';
  import { selection } from '../selection.svelte';

  let { view, move }: { view: View; move: readonly string[] | null } = $props();
  /** A pointer that moves further drags. */
  const DRAG_PX = 6;
  const ACTIVITY_SHOWN = 6;
  const { about } = $derived(view);
  const look: Look = $derived(desk.route.page === 'board' ? desk.route : { isList: false, filter: '', sort: null });
  const isList = $derived(look.isList && !moving.name);
  const failing = $derived(moving.name || isList ? null : assumed.host);
  const hosts = $derived(columns(view, desk.draft.proposals, protection.value, failing));
  const none = $derived(onNoHost(view));
  const remotes = $derived(remoteNodes(view));
  const forecast = $derived(failing ? whatIf(protection.value, failing) : null);
  // Each is derived by itself, so that the clock does not count the VMs again.
  const vms = $derived(vmTile(view));
  const protectedBy = $derived(protectionTile(view, protection.value));
  const fencing = $derived(fencingTile(view, cluster.now));
  const tiles = $derived([vms, hostTile(view), protectedBy, fencing, storageTile(view)]);
  const outlook = $derived.by(() => {
    if (!about.quorate) return 'The state of the VMs on other hosts is unknown.';
    if (about.outlook) return about.outlook;
    return protectedBy.tone === 'good' ? 'Protected against the failure of one host.' : `Cluster ${about.cluster}`;
  });
  $effect(() => protection.watch(view));
  $effect(() => () => assumed.clear());

  let press: { name: string; x: number; y: number } | null = null;
  /** The position of the drag label. */
  let hand = $state('');

  /** The VMs that the URL names. Typing in a filter does not change them. */
  const asked = $derived(move?.join() ?? '');
  $effect(() => {
    const names = asked && asked.split(',');
    untrack(() => (names ? void moving.begin(names) : moving.end()));
    // Enter takes the chosen host, so the focus must not stay on a link.
    if (names) document.querySelector('main')?.focus({ preventScroll: true });
  });
  $effect(() => () => moving.end());
  $effect(() => {
    if (!move || look.isList) moving.back = toBoard(look);
  });

  /** Changes the display options without adding an entry to the browser's history. */
  function change(next: Partial<Look>): void {
    history.replaceState(null, '', toBoard({ ...look, ...next }));
    desk.route = route(location.href);
  }

  /** Ends the choice of a host. With a host, it opens the dialog of the migration. */
  function take(host: string | null): void {
    const proposals = host !== null && moving.possible.includes(host) ? moving.proposals(host) : [];
    const [first] = moving.names;
    const [only] = proposals;
    press = null;
    moving.end();
    const focused = move && first ? focusRow(first) : Promise.resolve();
    if (move) desk.go(moving.back);
    if (!only) return;
    const who = proposals.length === 1 && 'resource' in only ? only.resource : `${proposals.length} VMs`;
    const title = `Migrate ${who} to ${host}`;
    const onaccepted = () => selection.clear();
    // A dialog returns the focus to where it was when it opened.
    void focused.then(() => actions.open({ kind: 'proposals', title, verb: 'Migrate', proposals, onaccepted }));
  }

  const cardAt = ({ clientX, clientY }: PointerEvent) =>
    document.elementFromPoint(clientX, clientY)?.closest<HTMLElement>('.board .host');

  function onDown(event: PointerEvent): void {
    const target = event.target as Element;
    const row = target.closest<HTMLElement>('.board [data-kind=machine]');
    const name = row?.dataset['name'];
    if (
      name &&
      event.pointerType === 'mouse' &&
      event.button === 0 &&
      !target.closest('button, .pick') &&
      !moving.name
    ) {
      press = { name, x: event.clientX, y: event.clientY };
    }
  }

  function onMove(event: PointerEvent): void {
    if (press && !moving.name && Math.hypot(event.clientX - press.x, event.clientY - press.y) > DRAG_PX) {
      void moving.begin(selection.with(press.name), true);
    }
    if (!moving.isDragged) return;
    const card = cardAt(event);
    // Over a host, the label stays at the card's top edge, where it cannot cover the answer.
    const top = card ? card.getBoundingClientRect().top - 14 : event.clientY + 12;
    hand = `translate(${event.clientX + 12}px, ${top}px)`;
    moving.point(card?.dataset['host'] ?? moving.over);
  }

  function onUp(event: PointerEvent): void {
    press = null;
    if (!moving.isDragged) return;
    // The click that follows would open the link under the pointer.
    const stop = (click: Event) => click.preventDefault();
    addEventListener('click', stop, { capture: true });
    const host = cardAt(event)?.dataset['host'] ?? null;
    setTimeout(() => {
      removeEventListener('click', stop, { capture: true });
      drop(host);
    });
  }

  /** A drop on a host that refuses, or has not answered yet, leaves the answers open to be read. */
  function drop(host: string | null): void {
    const isHome = moving.names.every((name) => host && view.machines[name]?.hosts.includes(host));
    if (!host || isHome || (moving.hasAnswered(host) && moving.possible.includes(host))) return take(host);
    moving.isDragged = false;
    desk.go(toMove(...moving.names));
  }

  /** Space selects a row; with Shift, all from the last one to it. */
  function onSpace(event: KeyboardEvent): void {
    const target = event.target as Element;
    const name = target.closest<HTMLElement>('.board [data-kind=machine]')?.dataset['name'];
    if (event.key !== ' ' || event.defaultPrevented || !name || target.closest('button, input, .menu')) return;
    event.preventDefault();
    const all = [...document.querySelectorAll<HTMLElement>('.board [data-kind=machine]')];
    selection.choose(name, event.shiftKey ? all.map((row) => row.dataset['name'] ?? '') : undefined);
  }

  function onKey(event: KeyboardEvent): void {
    if (!moving.name) onSpace(event);
    if (event.key === 'Escape') assumed.clear();
    if (!moving.name || (event.target as Element).closest('dialog')) return;
    if (event.key === 'Escape') take(null);
    if (event.key === 'ArrowRight') moving.step(1);
    if (event.key === 'ArrowLeft') moving.step(-1);
    if (event.key === 'Enter' && !(event.target as Element).closest('button, a')) {
      event.preventDefault();
      take(moving.over);
    }
  }
</script>

<svelte:window onpointerdown={onDown} onpointermove={onMove} onpointerup={onUp} onkeydown={onKey} />

{#snippet facts()}<p>{outlook}</p>{/snippet}
{#snippet buttons()}
  {#if Object.keys(view.machines).length === 0}<a class="button" href="/vms/import">Import VMs…</a>{/if}
  <a class="button" href="/config/cluster">Options…</a>
  <a class="button main" href="/vms/new"><Icon name="plus" />New VM…</a>
{/snippet}

<Page title={headline(view)} {facts} actions={move ? undefined : buttons}>
  {#if !move}
    <div class="tiles">
      {#each tiles as tile (tile.title)}<Tile {...tile} />{/each}
    </div>
    <Problems {view} isFrozen={moving.isDragged} isAtRisk={about.quorate && protectedBy.tone === 'warning'} />
  {/if}
  <div class="board" id="hosts">
    <div class="board-head">
      <h2>{isList ? 'VMs' : 'Hosts'}</h2>
      <p class="forecast tone-{forecast?.tone ?? 'neutral'}" role="status" title={forecast?.text}>{forecast?.text}</p>
      {#if !move}
        <nav class="looks" aria-label="Layout">
          <a href={toBoard({ ...look, isList: false })} aria-current={look.isList ? undefined : 'true'}>Hosts</a>
          <a href={toBoard({ ...look, isList: true })} aria-current={look.isList ? 'true' : undefined}>List</a>
        </nav>
      {/if}
    </div>
    {#if isList}
      <List {view} {look} {change} />
    {:else if isLarge(view)}
      <Dots columns={hosts} {none} {look} {change} {take} />
    {:else}
      <div class={['hosts', { moving: moving.name, dragged: moving.isDragged }]}>
        {#each hosts as column (column.name)}<HostColumn {column} {take} />{/each}
      </div>
      {#if none.length && !move}
        <section class="host no-host" aria-labelledby="no-host">
          <header><h3 id="no-host">{about.quorate ? 'Not on a host' : 'Not on a reachable host'}</h3></header>
          <ul>
            {#each none as row (row.name)}<VmRow {row} />{/each}
          </ul>
        </section>
      {/if}
    {/if}
    {#if remotes.length && !move}
      <div class="hosts">
        {#each remotes as node (node.name)}<Remote {node} />{/each}
      </div>
    {/if}
  </div>
  {#if !move && !look.isList}
    <Card title="Load"><LoadCharts kind="cluster" span="day" /></Card>
    <div class="cards">
      <Card title="Busiest VMs"><Busiest {view} /></Card>
      <Card title="Activity"><Activity {view} limit={ACTIVITY_SHOWN} /></Card>
    </div>
  {/if}
</Page>
{#if moving.isDragged}<div class="flying" style:transform={hand}>{moving.name}</div>{/if}
{#if !moving.name}<Selected {view} />{/if}

<style>
  /* Room for two lines of detail, so that the hosts stay in place when the forecast arrives. */
  .tiles {
    min-height: 113px;
  }
</style>
