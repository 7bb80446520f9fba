<script lang="ts">
  import { tick, untrack } from 'svelte';

  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { backupAge } from '../model/backupAge';
  import { filtered, rows } from '../model/board';
  import { age, memory } from '../model/format';
  import { drawn, order, sorted, turned, type Sort } from '../model/list';
  import { isDown } from '../model/marks';
  import { toHost, toResource, type Look } from '../model/route';
  import type { View } from '../model/types';
  import { selection } from '../selection.svelte';
  import Filter from './Filter.svelte';
  import Mark from './Mark.svelte';
  import More from './More.svelte';

  /** All VMs as a table, for bulk actions. Only the visible rows are drawn. */
  let { view, look, change }: { view: View; look: Look; change: (next: Partial<Look>) => void } = $props();
  const HEADS: readonly [Sort, string][] = [
    ['name', 'Name'],
    ['state', 'State'],
    ['host', 'Host'],
    ['tags', 'Tags'],
    ['backup', 'Last backup'],
    ['since', 'Uptime'],
    ['memory', 'Memory'],
    ['cpu', 'CPU'],
  ];
  const all = $derived(new Map(rows(view, desk.draft.proposals).map((row) => [row.name, row])));
  const { sort, filter } = $derived(look);
  const by = $derived(order(sort));
  const known = $derived(Object.keys(view.machines).join());
  /** A row keeps its place while states and figures change: nobody clicks what has just jumped under the pointer. */
  const names = $derived.by(() => {
    void known;
    const { by: column, isReversed } = order(sort);
    return untrack(() => sorted([...all.values()], { by: column, isReversed }).map(({ name }) => name));
  });
  const hits = $derived(filter.trim() ? filtered([...all.values()], filter) : null);
  const found = $derived(hits ? names.filter((name) => hits.has(name)) : names);
  const chosen = $derived(found.filter((name) => selection.names.has(name)).length);

  let body: HTMLTableSectionElement;
  let rowPx = $state(36);
  let above = $state(0);
  let height = $state(innerHeight);
  const stripe = $derived(drawn(above, height, rowPx, found.length));
  const shown = $derived(found.slice(stripe.from, stripe.to));
  /** The row that the Tab key leads to. */
  let focused = $state<string | null>(null);
  const entry = $derived(focused && shown.includes(focused) ? focused : shown[0]);

  function see(): void {
    rowPx = body.querySelector<HTMLElement>('[data-name]')?.offsetHeight || rowPx;
    above = Math.max(0, -body.getBoundingClientRect().top);
    height = innerHeight;
  }
  $effect(() => {
    void found.length;
    see();
  });

  /** Scroll to the top after sorting. */
  function sortBy(column: Sort): void {
    change({ sort: turned(by, column) });
    if (above > 0) scrollBy(0, body.getBoundingClientRect().top - 3 * rowPx);
  }

  function choose(name: string, isRange: boolean): void {
    selection.choose(name, isRange ? found : undefined);
  }

  function onClick(event: MouseEvent): void {
    const cell = (event.target as Element).closest('.pick');
    const name = cell?.closest<HTMLElement>('tr')?.dataset['name'];
    const box = cell?.querySelector('input');
    if (!name || !box) return;
    choose(name, event.shiftKey);
    // The browser has turned it already, which is wrong where a range stays selected.
    box.checked = selection.names.has(name);
  }

  function chooseAll(event: Event): void {
    const isChosen = (event.currentTarget as HTMLInputElement).checked;
    for (const name of found) {
      if (isChosen) selection.names.add(name);
      else selection.names.delete(name);
    }
  }

  async function focus(at: number): Promise<void> {
    const next = found[Math.min(found.length - 1, Math.max(0, at))];
    if (!next) return;
    focused = next;
    if (!shown.includes(next)) {
      scrollBy(0, body.getBoundingClientRect().top + found.indexOf(next) * rowPx - height / 2);
      see();
      await tick();
    }
    body.querySelector<HTMLElement>(`[data-name="${CSS.escape(next)}"]`)?.focus();
  }

  function onKey(event: KeyboardEvent): void {
    const row = event.target as HTMLElement;
    const name = row.dataset['name'];
    if (!name || event.ctrlKey || event.metaKey || event.altKey) return;
    const at = found.indexOf(name);
    const page = Math.max(1, Math.floor(height / rowPx) - 4);
    const steps: Record<string, number> = {
      ArrowDown: at + 1,
      ArrowUp: at - 1,
      PageDown: at + page,
      PageUp: at - page,
      Home: 0,
      End: found.length - 1,
    };
    const next = steps[event.key];
    if (next !== undefined) void focus(next);
    else if (event.key === ' ') choose(name, event.shiftKey);
    else if (event.key === 'Enter') desk.go(toResource(name));
    else return;
    event.preventDefault();
  }
</script>

<svelte:window onscroll={see} onresize={see} />

<div class="filter-row">
  <Filter value={filter} {change} />
  <span role="status">{hits ? `${found.length} of ${names.length} VMs` : `${names.length} VMs`}</span>
</div>
<table
  class="list"
  role="grid"
  aria-label="VMs"
  aria-multiselectable="true"
  aria-rowcount={found.length + 1}
  onclick={onClick}
  onkeydown={onKey}
  onfocusin={(event) => (focused = (event.target as Element).closest<HTMLElement>('tr')?.dataset['name'] ?? focused)}
>
  <thead>
    <tr aria-rowindex="1">
      <th class="all">
        <input
          type="checkbox"
          aria-label="Select all listed VMs"
          checked={chosen > 0 && chosen === found.length}
          indeterminate={chosen > 0 && chosen < found.length}
          onchange={chooseAll}
        />
      </th>
      {#each HEADS as [column, text] (column)}
        {const isSorted = $derived(by.by === column)}
        <th class="of-{column}" aria-sort={isSorted ? (by.isReversed ? 'descending' : 'ascending') : undefined}>
          <button class="quiet" onclick={() => sortBy(column)}>
            {text}<i aria-hidden="true">{isSorted ? (by.isReversed ? '↓' : '↑') : ''}</i>
          </button>
        </th>
      {/each}
      <td class="do"></td>
    </tr>
  </thead>
  <tbody bind:this={body}>
    <tr class="gap" aria-hidden="true" style:height="{stripe.from * rowPx}px"></tr>
    {#each shown as name, at (name)}
      {const row = $derived(all.get(name))}
      {const isChosen = $derived(selection.names.has(name))}
      {#if row}
        {const backup = $derived(backupAge(row.machine, cluster.now))}
        <tr
          data-name={name}
          data-kind="machine"
          aria-rowindex={stripe.from + at + 2}
          aria-selected={isChosen}
          tabindex={name === entry ? 0 : -1}
        >
          <td class="pick"><input type="checkbox" tabindex="-1" checked={isChosen} aria-label="Select {name}" /></td>
          <td class="of-name"><a href={toResource(name)} tabindex="-1" draggable="false">{name}</a></td>
          <td class={['of-state', { red: isDown(row.shown), blue: row.shown.mark === 'work' }]}>
            <Mark mark={row.planned ? 'plan' : row.shown.mark} />{row.shown.word || 'running'}
          </td>
          <td class="of-host">
            {#each row.machine.hosts as host, at (host)}{at ? ', ' : ''}<a
                href={toHost(host)}
                tabindex="-1"
                draggable="false"
              >
                {host}
              </a>{/each}
            {#if row.planned}<span class="plan">to {row.planned}, in the batch</span>{/if}
          </td>
          <td class="of-tags">
            {#each row.machine.tags ?? [] as tag (tag)}
              <button class="vm-tag" tabindex="-1" aria-label="Filter by {tag}" onclick={() => change({ filter: tag })}>
                {tag}
              </button>
            {/each}
          </td>
          <td class="of-backup tone-{backup.tone}">{backup.text}</td>
          <td class="of-since">{age(row.machine.since_ms, cluster.now)}</td>
          <td class="of-memory">{memory(row.machine.memory_mib)}</td>
          <td class="of-cpu">{row.machine.cpu_percent == null ? '' : `${row.machine.cpu_percent} %`}</td>
          <td class="do"><More {name} tabindex={-1} /></td>
        </tr>
      {/if}
    {/each}
    <tr class="gap" aria-hidden="true" style:height="{(found.length - stripe.to) * rowPx}px"></tr>
  </tbody>
</table>
{#if found.length === 0}<p class="soft">No results</p>{/if}
