<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { filtered, type Column, type Row } from '../model/board';
  import { memory } from '../model/format';
  import { toHost, toResource, type Look } from '../model/route';
  import { moving } from '../moving.svelte';
  import { selection } from '../selection.svelte';
  import Filter from './Filter.svelte';
  import Mark from './Mark.svelte';
  import Verdict from './Verdict.svelte';

  /** The large form: where all is well there are no words. */
  let {
    columns,
    none,
    look,
    change,
    take,
  }: {
    columns: Column[];
    none: Row[];
    look: Look;
    change: (next: Partial<Look>) => void;
    take: (host: string) => void;
  } = $props();
  const HOT_PERCENT = 80;
  const NAMED = 4;
  const text = $derived(look.filter);
  let pointed = $state('');
  const all = $derived([...columns.flatMap((column) => column.rows), ...none]);
  const hits = $derived(filtered(all, text));

  const chosen = $derived(columns.find((column) => column.name === moving.over));

  /** A host's answer to a move, short enough for its tile. */
  function answer(host: string): string {
    const found = moving.answers[host];
    if (!found) return '…';
    if (found.place.runs_here) return 'Runs here';
    if (!moving.possible.includes(host)) return 'No';
    return found.shared?.stay.length ? `${found.shared.fit.length} of them` : 'Yes';
  }

  function kind(row: Row): string {
    if (row.shown.mark === 'off') return 'off';
    return (row.machine.cpu_percent ?? 0) > HOT_PERCENT ? 'hot' : '';
  }

  function hasMark(row: Row): boolean {
    return row.shown.mark !== 'run' && row.shown.mark !== 'off';
  }

  const point = (event: Event) =>
    (pointed = (event.target as Element).closest<HTMLElement>('[data-label]')?.dataset['label'] ?? '');
</script>

{#snippet cells(rows: Row[])}
  <div class="cells" inert={!!moving.name && !moving.isDragged}>
    {#each rows as row (row.name)}
      {const place = $derived(row.machine.hosts.join(', ') || 'no host')}
      <a
        href={toResource(row.name)}
        data-name={row.name}
        data-kind="machine"
        draggable="false"
        data-label="{row.name} on {place}{row.shown.word && `: ${row.shown.word}`}"
        aria-label="{row.name}: {row.shown.word || 'runs'}"
        class={[kind(row), { found: hits.has(row.name), chosen: selection.names.has(row.name) }]}
      >
        {#if hasMark(row)}<Mark mark={row.shown.mark} />{/if}
      </a>
    {/each}
  </div>
{/snippet}

<div class="filter-row">
  <Filter value={text} {change} />
  <span class="key"><span class="cells"><i></i></span>runs</span>
  <span class="key"><span class="cells"><i class="hot"></i></span>CPU over {HOT_PERCENT} %</span>
  <span class="key"><span class="cells"><i class="off"></i></span>stopped on purpose</span>
  <span role="status">
    {#if !text.trim()}
      {pointed}
    {:else if hits.size > NAMED}
      {hits.size} found
    {:else}
      {#each [...hits] as name (name)}<a href={toResource(name)}>{name}</a>&nbsp;{:else}Nothing has that in its name{/each}
    {/if}
  </span>
</div>
<!-- svelte-ignore a11y_no_static_element_interactions -->
<div class={['big', { filtering: text.trim(), choosing: moving.name }]} onpointerover={point} onfocusin={point}>
  {#each columns as column (column.name)}
    {const total = $derived(Math.max(column.totalMib, column.givenMib))}
    <section
      class={[
        'host',
        { lost: column.isLost, may: moving.possible.includes(column.name), over: moving.over === column.name },
      ]}
      data-host={column.name}
      aria-label={column.name}
    >
      <header data-name={column.name} data-kind="host">
        <h2>
          {#if column.isLost}<Mark mark="bad" label="lost" />{/if}<a href={toHost(column.name)}>{column.name}</a>
        </h2>
        <span class={['free', { red: column.isLost }]}>
          {column.isLost
            ? 'lost'
            : column.shown.word === 'online'
              ? `${memory(column.freeMib)} free`
              : column.shown.word}
        </span>
      </header>
      <div class="bar" role="img" aria-label="{memory(column.givenMib)} of {memory(total)} given out">
        <i style:flex={column.givenMib}></i><b style:flex={Math.max(0, total - column.givenMib)}></b>
      </div>
      {@render cells(column.rows)}
      {#if moving.name}
        {const word = $derived(answer(column.name))}
        <button
          class="brief"
          aria-label="{column.name}: {word}"
          aria-pressed={moving.over === column.name}
          onclick={() => moving.point(column.name)}
        >
          {#if word === 'Yes' || word === 'No'}<Mark mark={word === 'Yes' ? 'yes' : 'no'} />{/if}{word}
        </button>
      {/if}
    </section>
  {/each}
  {#if none.length}
    <section class="host" aria-label="On no host">
      <header><h2>On no host</h2></header>
      {@render cells(none)}
    </section>
  {/if}
</div>
{#if moving.name && (chosen || moving.error)}
  <section
    class={['chosen-host', { passive: moving.isDragged }]}
    aria-label="Answer of the chosen host"
    aria-live="polite"
  >
    {#if chosen}
      <h2>{moving.name} to {chosen.name}</h2>
      <Verdict
        column={chosen}
        found={moving.answers[chosen.name]}
        machine={cluster.view?.machines[moving.name]}
        {take}
      />
    {:else}
      <p class="red">{moving.error}</p>
    {/if}
  </section>
{/if}
