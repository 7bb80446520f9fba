<script lang="ts">
  import { actions } from '../actions.svelte';
  import * as demo from '../api/demo';
  import { faults, steps, WEB, type Lab, type LabAction } from '../model/tour';
  import type { View } from '../model/types';
  import Icon from './Icon.svelte';
  import State from './State.svelte';

  let { view }: { view: View } = $props();

  /** Holds the number of the current step, or "closed". */
  const KEY = 'hafen-tour';
  const POLL_MS = 2000;
  const stored = localStorage.getItem(KEY);

  let lab = $state.raw<Lab | null>(null);
  let isOpen = $state(stored !== 'closed');
  let number = $state(Number(stored) || 0);
  let chosen = $state('');
  let isBusy = $state(false);
  let error = $state('');

  const all = $derived(lab ? steps(lab, view.machines[WEB]?.hosts) : []);
  const at = $derived(Math.min(number, all.length - 1));
  const step = $derived(all[at]);
  const broken = $derived(lab ? faults(lab) : []);
  const host = $derived(chosen || (lab?.hosts.at(-1)?.name ?? ''));
  const isWatched = $derived(lab !== null && (isOpen || broken.length > 0));

  function refresh(): void {
    demo.lab().then(
      (found) => (lab = found),
      () => undefined,
    );
  }

  refresh();
  $effect(() => {
    localStorage.setItem(KEY, isOpen ? String(number) : 'closed');
  });
  $effect(() => {
    if (!isWatched) return;
    const timer = setInterval(refresh, POLL_MS);
    return () => {
      clearInterval(timer);
    };
  });

  async function change(action: LabAction): Promise<void> {
    if (isBusy) return;
    [isBusy, error] = [true, ''];
    try {
      lab = await demo.changeLab(action);
    } catch (failure) {
      error = (failure as Error).message;
    }
    isBusy = false;
  }

  async function run(): Promise<void> {
    const [does, next] = [step?.does, at + 1];
    if (does?.kind === 'migrate') actions.open({ kind: 'migrate', vms: [does.vm] });
    if (does?.kind !== 'lab') return;
    await change(does.action);
    // Otherwise a second click would hit the next host of web.
    if (!error) number = next;
  }
</script>

{#if lab && step}
  <aside class="tour" aria-label="Demo tour">
    <div class="line">
      <span class="badge">Demo</span>
      {#if isOpen}
        <div class="current" aria-live="polite">
          <strong>{step.title}</strong>
          <span class="count">{at + 1} of {all.length}</span>
          <p>{step.text}</p>
        </div>
        <div class="actions">
          {#if step.does.kind === 'link'}
            <a class="button main" href={step.does.href} target={step.does.isExternal ? '_blank' : undefined}>
              {step.label}
            </a>
          {:else}
            <button class={step.does.kind === 'lab' ? 'destructive' : 'main'} onclick={run}>{step.label}</button>
          {/if}
          <button onclick={() => (number = (at + all.length - 1) % all.length)}>Back</button>
          <button onclick={() => (number = (at + 1) % all.length)}>Next</button>
        </div>
      {:else}
        <span class="current">
          {#each broken as text (text)}<State tone="bad" {text} />{:else}All hosts run on this computer.{/each}
        </span>
      {/if}
      <button class="toggle" aria-expanded={isOpen} onclick={() => (isOpen = !isOpen)}>
        {isOpen ? 'Hide tour' : 'Show tour'}
      </button>
    </div>
    {#if isOpen}
      <div class="line lab" role="group" aria-label="Failures">
        <label for="tour-host">Cause a failure on</label>
        <select id="tour-host" value={host} onchange={(event) => (chosen = event.currentTarget.value)}>
          {#each lab.hosts as { name } (name)}<option>{name}</option>{/each}
        </select>
        <button onclick={() => change({ action: 'cut-power', host })}><Icon name="power" />Cut power</button>
        <button onclick={() => change({ action: 'unplug', host })}><Icon name="x" />Pull cables</button>
        <button onclick={() => change({ action: 'heal' })}><Icon name="sync" />Heal all</button>
        <span class="faults" role="status">
          {#if error}<span class="red">{error}</span>{/if}
          {#each broken as text (text)}
            <State tone="bad" {text} />
          {:else}
            All hosts have power and are plugged in.
          {/each}
        </span>
      </div>
    {/if}
  </aside>
{/if}

<style>
  .tour {
    border-bottom: 1px solid var(--line);
    background: var(--accent-soft);
  }
  .line {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--s2) var(--s3);
    padding: var(--s1) var(--s4);
  }
  .line:not(:only-child) {
    padding-block: var(--s2);
  }
  .badge {
    padding: 1px var(--s2);
    border-radius: var(--radius);
    background: var(--accent);
    color: var(--on-fill);
    font: 600 var(--t-small) var(--sans);
  }
  .current {
    flex: 1 1 140px;
    min-width: 0;
    overflow-wrap: anywhere;
  }
  div.current {
    flex-basis: 240px;
  }
  .current p {
    margin: 0;
  }
  span.current,
  .faults {
    display: inline-flex;
    flex-wrap: wrap;
    gap: var(--s1);
  }
  span.current,
  .count,
  .faults,
  label {
    color: var(--ink-2);
    font: var(--t-small) var(--sans);
  }
  .toggle {
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    color: var(--accent);
    text-decoration: underline;
  }
  .lab {
    column-gap: var(--s2);
    border-top: 1px solid var(--line);
  }
  select {
    width: auto;
  }
</style>
