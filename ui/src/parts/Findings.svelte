<script lang="ts">
  import { cluster } from '../cluster.svelte';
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

<ul class="rows findings">
  {#each findings.toSorted((one, other) => rank(one) - rank(other)) as { level, what, fix, remedy }, at (at)}
    <li>
      <Mark mark={MARKS[level] ?? 'unknown'} label={level} />
      <div>
        <b><Coded text={cluster.sentence(what)} /></b>{#if fix}<p><Coded text={fix} /></p>{/if}
      </div>
      {#if hasButtons}<Fix {remedy} />{/if}
    </li>
  {/each}
</ul>
