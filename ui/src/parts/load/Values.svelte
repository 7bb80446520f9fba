<script lang="ts">
  import { moment, table, type Chart, type Event, type Load, type Stretch } from '../../model/load';

  /** The content of the charts as text. */
  let { load, charts, band, events }: { load: Load; charts: Chart[]; band: Stretch[]; events: Event[] } = $props();

  /** Limit of the entries in each list. The newest are shown. */
  const LISTED_MAXIMUM = 20;
  const heads = $derived(
    charts.flatMap(({ title, lines }) => lines.map(({ label }) => `${title} ${label.toLowerCase()}`)),
  );
  const lists = $derived([
    { title: 'Hosts', texts: band.map((stretch) => stretch.text) },
    { title: 'Migrations and failovers', texts: events.map((event) => `${moment(event.at_ms, load)} ${event.text}`) },
  ]);
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
<div class="scrolling" role="group" aria-label="Average load" tabindex="0">
  <table class="data">
    <thead>
      <tr>
        <th scope="col">Average from</th>
        {#each heads as head (head)}<th scope="col" class="number">{head}</th>{/each}
      </tr>
    </thead>
    <tbody>
      {#each table(load, charts) as row, index (index)}
        <tr>
          <th scope="row">{row.from}</th>
          {#each row.cells as cell, column (column)}<td class="number">{cell}</td>{/each}
        </tr>
      {/each}
    </tbody>
  </table>
</div>
{#each lists.filter((list) => list.texts.length) as { title, texts } (title)}
  <p>{title}</p>
  <ul aria-label={title}>
    {#each texts.slice(-LISTED_MAXIMUM).reverse() as text, index (index)}<li>{text}</li>{/each}
    {#if texts.length > LISTED_MAXIMUM}<li>{texts.length - LISTED_MAXIMUM} earlier ones</li>{/if}
  </ul>
{/each}

<style>
  .scrolling {
    --row: 28px;
    overflow-x: auto;
  }
  th {
    white-space: nowrap;
  }
  p {
    margin-top: var(--s3);
    font-weight: 600;
  }
  li {
    overflow-wrap: anywhere;
  }
</style>
