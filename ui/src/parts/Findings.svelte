<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { buttonFor, withoutCommands } from '../model/fixes';
  import type { Mark as Kind } from '../model/marks';
  import type { Finding } from '../model/types';
  import Coded from './Coded.svelte';
  import Fix from './Fix.svelte';
  import Mark from './Mark.svelte';

  /** The worst first. `hasButtons` is false on the page that the buttons would lead to. */
  let { findings, hasButtons = true }: { findings: readonly Finding[]; hasButtons?: boolean } = $props();
  const MARKS: Record<string, Kind> = { error: 'bad', warning: 'look', advice: 'unknown', ok: 'yes' };
  const rank = ({ level }: Finding) => Object.keys(MARKS).indexOf(level);
</script>

<ul class="findings">
  {#each findings.toSorted((one, other) => rank(one) - rank(other)) as { level, what, fix, remedy }, at (at)}
    {const { prose, commands } = $derived(buttonFor(remedy) ? withoutCommands(fix) : { prose: fix, commands: '' })}
    <li>
      <Mark mark={MARKS[level] ?? 'unknown'} label={level} />
      <div>
        <p class={{ strong: level !== 'ok' }}><Coded text={cluster.sentence(what)} /></p>
        {#if prose}<p class="soft"><Coded text={prose} /></p>{/if}
        {#if commands}
          <details>
            <summary>Details</summary>
            <p class="soft"><Coded text={commands} /></p>
          </details>
        {/if}
      </div>
      {#if hasButtons}<Fix {remedy} />{/if}
    </li>
  {/each}
</ul>

<style>
  li {
    display: grid;
    grid-template-columns: 14px minmax(0, 1fr) auto;
    align-items: start;
    gap: var(--s2) var(--s3);
    padding: var(--s2) 0;
    overflow-wrap: anywhere;
  }
  li + li {
    border-top: 1px solid var(--line);
  }
  li > :global(.mark) {
    margin-top: 3px;
  }
  .strong {
    font-weight: 600;
  }
  summary {
    width: fit-content;
    padding: 3px 0;
    border: 0;
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
  }
  @media (max-width: 700px) {
    li {
      grid-template-columns: 14px minmax(0, 1fr);
    }
    li > :global(:is(button, .button)) {
      grid-column: 2;
      justify-self: start;
    }
  }
</style>
