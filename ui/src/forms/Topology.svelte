<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { GAP, isDevice, word } from '../model/language';
  import Icon from '../parts/Icon.svelte';
  import Choice from './Choice.svelte';
  import { getDraft } from './draft.svelte';

  interface Target {
    /** Empty for all hosts. */
    host: string;
    levels: string[][];
  }

  let { at }: { at: number } = $props();
  const draft = getDraft();
  const hosts = $derived(Object.keys(cluster.view?.hosts ?? {}));
  const targets = $derived.by(() => {
    const all: Target[] = [];
    for (const { text } of draft.statements[at]?.slice(1) ?? []) {
      const isTarget = /[:=]/.test(text);
      if (isTarget || all.length === 0) all.push({ host: isTarget ? text.replace(/:$/, '') : '', levels: [] });
      if (!isTarget) all.at(-1)?.levels.push(text.split(',').filter((one) => one !== GAP));
    }
    return all;
  });

  function set(all: Target[]): void {
    const target = (host: string) => (host === '' ? [] : [/[:=]/.test(host) ? host : `${host}:`]);
    const texts = all.flatMap(({ host, levels }) => [...target(host), ...levels.map((one) => one.join(',') || GAP)]);
    draft.set(at, ['fencing_topology', ...texts].map(word));
  }
</script>

{#each targets as { host, levels }, place (place)}
  {const setLevels = (levels: string[][]) =>
    set(levels.length ? targets.with(place, { host, levels }) : targets.toSpliced(place, 1))}
  <div class="constraint">
    <div class="sentence">
      To fence
      <Choice
        label="Host {place + 1}"
        value={host}
        among={{
          ...(targets.length === 1 && { '': 'any host' }),
          ...Object.fromEntries(hosts.map((one) => [one, one])),
        }}
        choose={(host) => set(targets.with(place, { host, levels }))}
      />
    </div>
    {#each levels as devices, level (level)}
      <fieldset class="ticks">
        <legend>Level {level + 1}</legend>
        {#each draft.ids(isDevice) as device (device)}
          <label>
            <input
              type="checkbox"
              checked={devices.includes(device)}
              onchange={() =>
                setLevels(
                  levels.with(
                    level,
                    devices.includes(device) ? devices.filter((one) => one !== device) : [...devices, device],
                  ),
                )}
            />
            {device}
          </label>
        {/each}
        <button
          class="quiet"
          aria-label="Remove level {level + 1}"
          onclick={() => setLevels(levels.toSpliced(level, 1))}
        >
          <Icon name="x" />
        </button>
      </fieldset>
    {/each}
    <button class="quiet" onclick={() => setLevels([...levels, []])}><Icon name="plus" />Add a level</button>
  </div>
{/each}
{#if targets.every(({ host }) => host)}
  <button
    class="quiet"
    onclick={() =>
      set([...targets, { host: hosts.find((one) => targets.every(({ host }) => host !== one)) ?? GAP, levels: [[]] }])}
  >
    <Icon name="plus" />Add a host
  </button>
{/if}
<p class="soft">
  Levels are tried in order. All devices of a level must succeed, such as both outlets of a host with two power
  supplies.
</p>
