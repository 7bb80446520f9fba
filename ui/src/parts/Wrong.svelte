<script lang="ts">
  import { api } from '../api';
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { buttonFor } from '../model/fixes';
  import { duration } from '../model/format';
  import { markOf, type Mark as Kind } from '../model/marks';
  import { inSentences } from '../model/problem';
  import { toFence, toHost, toResource } from '../model/route';
  import type { Problem, Proposal } from '../model/types';
  import Coded from './Coded.svelte';
  import Fix from './Fix.svelte';
  import Mark from './Mark.svelte';

  let { problems }: { problems: Problem[] } = $props();
  const SHOWN = 5;
  let isOpen = $state(false);
  const shown = $derived(isOpen ? problems : problems.slice(0, SHOWN));
  /** Only one button is dark: that of the first problem that waits for an operator. */
  const first = $derived(problems.findIndex((problem) => problem.urgency === 'human'));

  const LABELS: Partial<Record<Proposal['change'], string>> = {
    clear: 'Remove that constraint',
    'clean-up': 'Clean up',
    move: 'Move it',
    online: 'End maintenance',
  };

  function mark(problem: Problem): Kind {
    return problem.urgency === 'mending' && problem.condition === 'wrong' ? 'wait' : markOf(problem.condition);
  }

  let error = $state('');

  async function acknowledge(problem: Problem): Promise<void> {
    error = '';
    try {
      if (problem.acknowledges === 'alarms' && problem.resource) await api.acknowledge(problem.resource);
      if (problem.acknowledges === 'fencings' && problem.host) await api.forgetFencings(problem.host);
    } catch (failed) {
      error = failed instanceof Error ? failed.message : String(failed);
    }
  }
</script>

{#if error}<p class="red" role="alert">{error}</p>{/if}
{#if problems.length}
  <ul class="wrong" aria-label="What is wrong">
    {#each shown as problem, at (at)}
      {const { cause, rest } = $derived(inSentences(problem))}
      {const button = $derived(buttonFor(problem.remedy))}
      <li>
        <Mark mark={mark(problem)} label={problem.urgency} />
        <div>
          <b>{cluster.sentence(cause)}</b>
          <p>
            <Coded text={rest.map((text) => cluster.sentence(text)).join(' ')} />
          </p>
          {#if problem.details.length}
            <details>
              <summary>Details</summary>
              <pre class="text">{cluster.timed(problem.details.join('\n'))}</pre>
            </details>
          {/if}
        </div>
        <span class="since">{problem.since_ms == null ? '' : duration((cluster.now - problem.since_ms) / 1000)}</span>
        {#if problem.kind === 'no-quorum' || problem.kind === 'cut-off'}
          <div class="ways">
            {#each desk.others as other, at (other.host)}
              <a class={['button', { main: at === 0 }]} href={desk.at(other.url)} target="_self">Ask {other.host}</a>
            {/each}
            {#if problem.asks_about}<a href={toFence(problem.asks_about)}>Is {problem.asks_about} off?</a>{/if}
          </div>
        {:else if problem.asks_about}
          <a class={['button', { main: at === first }]} href={toFence(problem.asks_about)}>
            Is {problem.asks_about} off?
          </a>
        {:else if problem.proposal}
          {const proposal = $derived(problem.proposal)}
          <button onclick={() => desk.propose(proposal)}>{LABELS[proposal.change] ?? 'Fix it'}</button>
        {:else if problem.acknowledges}
          <button onclick={() => acknowledge(problem)}>Take note</button>
        {:else if button?.proposal || (!problem.resource && !problem.host && button)}
          <Fix remedy={problem.remedy} />
        {:else if problem.resource}
          <a class="button" href={toResource(problem.resource)}>Why?</a>
        {:else if problem.host}<a class="button" href={toHost(problem.host)}>Look at {problem.host}</a>
        {/if}
      </li>
    {/each}
    {#if problems.length > SHOWN}
      <li class="more">
        <button class="quiet" onclick={() => (isOpen = !isOpen)}>
          {isOpen ? 'Fewer' : `and ${problems.length - SHOWN} more`}
        </button>
      </li>
    {/if}
  </ul>
{/if}
