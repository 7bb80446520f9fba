<script lang="ts">
  import type { Snippet } from 'svelte';

  import type { Tone } from '../model/tone';

  /** `isFull`: in a grid of cards, it takes a whole row. */
  type Props = {
    title: string;
    tone?: Tone | undefined;
    children: Snippet;
    actions?: Snippet | undefined;
    isFull?: boolean;
  };
  let { title, tone = 'neutral', children, actions, isFull = false }: Props = $props();
</script>

<section class={['card', `tone-${tone}`, { full: isFull }]} aria-label={title}>
  <header class={{ toned: tone !== 'neutral' }}>
    <h2>{title}</h2>
    {#if actions}<div class="actions">{@render actions()}</div>{/if}
  </header>
  <div class="card-body">{@render children()}</div>
</section>

<style>
  .card {
    min-width: 0;
    margin: 0;
    border: 1px solid var(--line);
    border-radius: var(--radius-card);
    background: var(--surface);
    box-shadow: var(--shadow);
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: var(--s1) var(--s3);
    min-height: 42px;
    padding: var(--s1) var(--s4);
    border-bottom: 1px solid var(--line);
    border-radius: 7px 7px 0 0;
  }
  .toned {
    background: var(--tone-soft);
  }
  h2 {
    font: 600 var(--t-body) var(--sans);
    overflow-wrap: anywhere;
  }
  .toned h2 {
    color: var(--tone);
  }
  .card-body {
    padding: var(--s3) var(--s4);
  }
  @media (max-width: 700px) {
    header,
    .card-body {
      padding-inline: var(--s3);
    }
  }
</style>
