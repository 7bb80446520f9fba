<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { focusRow } from '../keys';
  import { columns, headline, isLarge, onNoHost } from '../model/board';
  import { clock } from '../model/format';
  import { isDown } from '../model/marks';
  import { WithoutMoves } from '../model/problem';
  import { folded } from '../model/past';
  import { remoteNodes } from '../model/remotes';
  import { route, toBoard, toMove, toResource, type Look } from '../model/route';
  import type { Problem, View } from '../model/types';
  import { outlook } from '../model/verdict';
  import { moving } from '../moving.svelte';
  import Dots from '../parts/Dots.svelte';
  import HostColumn from '../parts/HostColumn.svelte';
  import List from '../parts/List.svelte';
  import Mark from '../parts/Mark.svelte';
  import More from '../parts/More.svelte';
  import Remote from '../parts/Remote.svelte';
  import Selected from '../parts/Selected.svelte';
  import Wrong from '../parts/Wrong.svelte';
  import { selection } from '../selection.svelte';

  let { view, move }: { view: View; move: readonly string[] | null } = $props();
  /** A pointer that moves further drags. */
  const DRAG_PX = 6;
  const PAST_SHOWN = 8;
  const hosts = $derived(columns(view, desk.draft.proposals));
  const none = $derived(onNoHost(view));
  const remotes = $derived(remoteNodes(view));
  const { about } = $derived(view);
  const look: Look = $derived(desk.route.page === 'board' ? desk.route : { isList: false, filter: '', sort: null });
  /** The effect of the next failure in a healthy cluster. It takes too long for many VMs. */
  let calm = $state('');
  const isCalm = $derived(
    !isLarge(view) && !about.waiting_for && view.problems.every((problem) => problem.urgency === 'leftover'),
  );
  const places = $derived(
    Object.values(view.machines)
      .flatMap((machine) => machine.hosts)
      .join(),
  );
  $effect(() => {
    calm = '';
    if (!isCalm || !places || !about.version) return;
    let isCurrent = true;
    api
      .nextFailure({ proposals: [], since: null })
      .then((next) => isCurrent && (calm = outlook(next)))
      .catch(() => undefined);
    return () => (isCurrent = false);
  });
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

  function take(host: string | null): void {
    const proposals = host !== null && moving.possible.includes(host) ? moving.proposals(host) : [];
    const [first] = moving.names;
    press = null;
    moving.end();
    if (move && first) void focusRow(first);
    if (move) desk.go(moving.back);
    if (proposals.length === 0) return;
    selection.clear();
    desk.propose(...proposals);
  }

  function hostAt(event: PointerEvent): string | null {
    const under = document.elementFromPoint(event.clientX, event.clientY);
    return under?.closest<HTMLElement>('.host')?.dataset['host'] ?? null;
  }

  const withoutMoves = new WithoutMoves();

  function onDown(event: PointerEvent): void {
    const target = event.target as Element;
    const row = target.closest<HTMLElement>('[data-kind=machine]');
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
    const host = hostAt(event);
    hand = `translate(${event.clientX + 12}px, ${event.clientY + 12}px)`;
    moving.point(host ?? moving.over);
  }

  function onUp(event: PointerEvent): void {
    press = null;
    if (!moving.isDragged) return;
    // The click that follows would open the link under the pointer.
    const stop = (click: Event) => click.preventDefault();
    addEventListener('click', stop, { capture: true });
    const host = hostAt(event);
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
    const name = target.closest<HTMLElement>('[data-kind=machine]')?.dataset['name'];
    if (event.key !== ' ' || event.defaultPrevented || !name || target.closest('button, input, .menu')) return;
    event.preventDefault();
    const all = [...document.querySelectorAll<HTMLElement>('main [data-kind=machine]')];
    selection.choose(name, event.shiftKey ? all.map((row) => row.dataset['name'] ?? '') : undefined);
  }

  function onKey(event: KeyboardEvent): void {
    if (!moving.name) onSpace(event);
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

<div class="answer-head">
  <h1>{headline(view)}</h1>
  {#if about.outlook ?? calm}<p>{about.outlook ?? calm}</p>{/if}
  {#if !move}
    <a class="button new" href="/machines/new">New machine…</a>
    <a class="button" href="/config/cluster">Options…</a>
    {#if Object.keys(view.machines).length === 0}<a class="button" href="/machines/import">Import machines…</a>{/if}
    <nav class="looks" aria-label="How the board is shown">
      <a href={toBoard({ ...look, isList: false })} aria-current={look.isList ? undefined : 'true'}>Hosts</a>
      <a href={toBoard({ ...look, isList: true })} aria-current={look.isList ? 'true' : undefined}>List</a>
    </nav>
  {/if}
</div>
<Wrong problems={withoutMoves.filter(view.problems as Problem[], !!view.about.waiting_for, cluster.now)} />

{#if look.isList && !moving.name}
  <List {view} {look} {change} />
{:else if isLarge(view)}
  <Dots columns={hosts} {none} {look} {change} {take} />
{:else}
  <div class={['hosts', { moving: moving.name, dragged: moving.isDragged }]}>
    {#each hosts as column (column.name)}<HostColumn {column} {take} />{/each}
    {#if none.length && !moving.name}
      <section class="host" aria-labelledby="no-host">
        <header><h2 id="no-host">{about.quorate ? 'On no host' : 'On no host that is seen'}</h2></header>
        <ul>
          {#each none as row (row.name)}
            <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
            <li
              class={['vm', { down: isDown(row.shown), chosen: selection.names.has(row.name) }]}
              data-name={row.name}
              data-kind="machine"
              tabindex="0"
            >
              <Mark mark={row.shown.mark} label={row.shown.word} />
              <a href={toResource(row.name)} draggable="false">{row.name}</a>
              <span class={[{ red: isDown(row.shown) }]}>{row.shown.word}</span>
              <More name={row.name} />
            </li>
          {/each}
        </ul>
      </section>
    {/if}
  </div>
{/if}
{#if remotes.length && !moving.name}
  <div class="hosts remotes">
    {#each remotes as node (node.name)}<Remote {node} />{/each}
  </div>
{/if}
{#if moving.isDragged}<div class="flying" style:transform={hand}>{moving.name}</div>{/if}

<section class="last">
  <header>
    <h2>What happened</h2>
    <a href="/history">All of it</a>
  </header>
  <ol>
    {#each folded(view.past, PAST_SHOWN) as { event, times } (event.number)}
      <li>
        <time datetime={new Date(event.wall_ms).toISOString()}>{clock(event.wall_ms, cluster.now)}</time>
        <span>
          {cluster.sentence(event.text)}{event.version && event.cause ? ` (${event.cause})` : ''}{times > 1
            ? `, ${times} times`
            : ''}
        </span>
      </li>
    {/each}
  </ol>
</section>
{#if !moving.name}<Selected {view} />{/if}
