<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import type { Action } from '../model/action';
  import { isLarge } from '../model/board';
  import { memory } from '../model/format';
  import { statements } from '../model/language';
  import { hostMemory } from '../model/memory';
  import { sentenceOf, type Sentence } from '../model/sentences';
  import { displaced, ranked, targetOf, targetOfSeveral, withDisplaced, type Target } from '../model/targets';
  import type { Line, Proposal, View } from '../model/types';
  import type { Preview } from '../preview.svelte';
  import State from './State.svelte';
  import Waiting from './Waiting.svelte';

  /** Chooses the target of a migration, with each host's answer. */
  type Props = {
    view: View;
    action: Action & { kind: 'migrate' };
    preview: Preview;
    onchoose: (proposals: Proposal[]) => void;
  };
  let { view, action, preview, onchoose }: Props = $props();

  const HOLDS = { '2h': '2 hours', '8h': '8 hours', '1d': 'a day', '7d': 'a week' };
  /** Limit of the hosts that are previewed before the choice. */
  const PREVIEWED_MAXIMUM = 5;
  const free = $derived(
    untrack(() => new Map(Object.keys(view.hosts).map((host) => [host, hostMemory(view, host).freeMib]))),
  );
  const targets = asked(
    () => action.vms,
    async (vms): Promise<Target[]> => {
      const [first = ''] = vms;
      if (vms.length > 1) return withEffects((await api.placesTogether(vms)).map(targetOfSeveral));
      return withEffects((await api.places(first)).map((place) => targetOf(first, place)));
    },
  );
  const eligible = $derived(ranked(targets.value ?? [], free));

  async function effectsOf({ host, fit }: Target): Promise<Line[]> {
    const [first = ''] = fit;
    if (fit.length === 1) return (await api.preview(first, host)).others;
    const proposals = fit.map((resource): Proposal => ({ change: 'move', resource, host }));
    return (await api.consider({ proposals, since: null })).lines;
  }

  async function readRules(): Promise<Sentence[]> {
    return statements((await api.configuration([])).text).flatMap(({ words }) => sentenceOf(words) ?? []);
  }

  /** Marks the hosts that another resource would have to leave. A failed preview shows when its host is chosen. */
  async function withEffects(all: Target[]): Promise<Target[]> {
    const marked: Target[] = [];
    let rules: Sentence[] | undefined;
    for (const target of ranked(all, free).slice(0, PREVIEWED_MAXIMUM)) {
      const lines = displaced(target, await effectsOf(target).catch(() => []));
      if (lines.length) {
        rules ??= await readRules().catch(() => []);
        marked.push(withDisplaced(target, lines, rules));
      } else if (isLarge(view)) break;
    }
    return all.map((target) => marked.find(({ host }) => host === target.host) ?? target);
  }

  let picked = $state(untrack(() => action.host));
  let until = $state(untrack(() => action.until ?? ''));
  const chosen = $derived(picked ? eligible.find(({ host }) => host === picked) : eligible[0]);
  const wouldLeave = $derived(preview.refusal.kind === 'would-leave');

  // An obstacle may pass within seconds, such as the end of an earlier migration or a slow read of a host's storage.
  const RETRY_MS = 3000;
  $effect(() => {
    if (chosen || !targets.value || targets.isWaiting) return;
    const timer = setTimeout(targets.retry, RETRY_MS);
    return () => clearTimeout(timer);
  });

  $effect(() => {
    const move = (resource: string): Proposal => ({
      change: 'move',
      resource,
      host: chosen?.host ?? '',
      ...(until && { until }),
    });
    const proposals = chosen?.fit.map(move) ?? [];
    untrack(() => onchoose(proposals));
  });
</script>

<Waiting on={targets} what="the hosts" />
{#if targets.value}
  <fieldset>
    <legend>Target host</legend>
    <div class="targets">
      {#each targets.value as { host, fit, answer, reasons } (host)}
        {const freeMib = $derived(free.get(host))}
        <label class={{ chosen: chosen?.host === host }}>
          <input
            type="radio"
            name="target"
            disabled={!fit.length}
            checked={chosen?.host === host}
            onchange={() => (picked = host)}
          />
          <b>{host}</b>
          <State {...answer} />
          {#if freeMib != null}<small class="room">{memory(Math.max(0, freeMib))} free</small>{/if}
          {#if reasons}<small class="reasons">{reasons}</small>{/if}
        </label>
      {/each}
    </div>
  </fieldset>
  {#if eligible.length === 0}<p class="notice tone-warning">No other host is eligible.</p>{/if}
  {#if wouldLeave || until}
    <label class="confirmation">
      Keep it on the target for
      <select bind:value={until}>
        <option value="">no fixed time</option>
        {#each Object.entries(HOLDS) as [value, text] (value)}<option {value}>{text}</option>{/each}
      </select>
    </label>
  {/if}
{/if}

<style>
  fieldset {
    min-width: 0;
    padding: 0;
    border: 0;
  }
  legend {
    padding: 0 0 var(--s1);
    font-weight: 600;
  }
  .targets {
    max-height: 216px;
    overflow-y: auto;
    border: 1px solid var(--line);
    border-radius: var(--radius);
  }
  .targets label {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 var(--s2);
    min-height: var(--row);
    padding: 6px var(--s3);
  }
  .targets label + label {
    border-top: 1px solid var(--line);
  }
  .targets label:has(:enabled) {
    cursor: pointer;
  }
  .chosen {
    background: var(--accent-soft);
  }
  input {
    margin: 0;
  }
  .room {
    margin-left: auto;
  }
  .reasons {
    flex: 1 0 100%;
    padding-left: var(--s5);
  }
</style>
