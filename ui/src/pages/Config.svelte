<script lang="ts">
  import { untrack } from 'svelte';

  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { desk } from '../desk.svelte';
  import Editor from '../forms/Editor.svelte';
  import { CONSTRAINTS, idOf, isDevice, kindOf, pairsOf, RESOURCES, statements, type Word } from '../model/language';
  import { TABS, toImport, toNew, type Route, type Tab } from '../model/route';
  import { around, NEW, options, seed, type New } from '../model/seeds';
  import type { View } from '../model/types';
  import DeviceTest from '../parts/DeviceTest.svelte';
  import Objects from '../parts/Objects.svelte';
  import Waiting from '../parts/Waiting.svelte';

  /** The configuration as it would be with the changes that are not applied yet. */
  let { view, route }: { view: View; route: Extract<Route, { page: 'config' | 'edit' | 'new' }> } = $props();
  const LISTS: Partial<Record<Tab, { add: New[]; none: string }>> = {
    resources: { add: ['resource', 'group', 'clone'], none: 'There are no resources yet.' },
    rules: {
      add: ['location', 'rule', 'colocation', 'order'],
      none: 'There are no constraints: everything may run anywhere.',
    },
    fencing: {
      add: ['device', 'topology'],
      none: 'There is no fence device. Without one, nothing of a lost host is started again.',
    },
    rights: { add: ['role', 'user'], none: 'There are no roles and no users.' },
  };
  const list = $derived(route.page === 'config' ? LISTS[route.tab] : undefined);
  /** A list follows the cluster. An editor keeps what it began with. */
  const begun = untrack(() => desk.draft.proposals);
  const found = asked(
    () => ({ proposals: list ? desk.draft.proposals : begun, version: list && view.about.version }),
    ({ proposals }) => api.configuration(proposals),
  );
  const objects = $derived(statements(found.value?.text ?? '').map(({ words }) => words));

  function tabOf(words: Word[]): Tab {
    const kind = kindOf(words);
    if (isDevice(words) || kind === 'fencing_topology') return 'fencing';
    if (['role', 'acl_target', 'acl_group'].includes(kind)) return 'rights';
    return CONSTRAINTS.includes(kind)
      ? 'rules'
      : [...RESOURCES, 'rsc_template', 'tag', 'node'].includes(kind)
        ? 'resources'
        : 'text';
  }

  const tab = $derived.by((): Tab => {
    if (route.page === 'config') return route.tab;
    if (route.page === 'edit') return tabOf(objects.find((words) => idOf(words) === route.name) ?? []);
    return (Object.keys(LISTS) as Tab[]).find((one) => LISTS[one]?.add.includes(route.kind)) ?? 'resources';
  });
  const listed = $derived(objects.filter((words) => tabOf(words) === tab && kindOf(words) !== 'node'));
  const hasLists = $derived(
    objects.some(
      (words) => kindOf(words) === 'property' && /^(true|yes|on|y|1)$/i.test(pairsOf(words).get('enable-acl') ?? ''),
    ),
  );
  const head = $derived(
    route.page === 'config'
      ? TABS[tab]
      : route.page === 'edit'
        ? `Edit ${route.name}`
        : route.kind === 'clone'
          ? 'Run a resource on all hosts (clone)'
          : NEW[route.kind][0],
  );
  const back = $derived(list || route.page === 'config' ? '/changes' : `/config/${tab}`);
</script>

<nav class="tabs" aria-label="Parts of the configuration">
  {#each Object.entries(TABS) as [one, text] (one)}
    <a href="/config/{one}" aria-current={one === tab ? 'page' : undefined}>{text}</a>
  {/each}
</nav>
<div class="answer-head"><h1>{head}</h1></div>
<Waiting on={found} />
{#if found.error && desk.draft.proposals.length}<p><a href="/changes">Look at your changes</a></p>{/if}
{#if found.value}
  {const whole = $derived(found.value)}
  {#if list}
    <div class="buttons adds">
      {#each list.add.filter((kind) => kind !== 'topology' || !objects.some((words) => idOf(words) === 'fencing_topology')) as kind (kind)}
        <a class="button" href={toNew(kind)}>{kind === 'clone' ? 'Add a clone' : NEW[kind][0]}</a>
      {/each}
      {#if tab === 'resources'}
        <a class="button" href="/machines/new">New machine…</a><a class="button" href={toImport()}>Import machines…</a>
      {:else if tab === 'rights'}
        <button
          onclick={() => desk.propose({ change: 'configure', text: `property enable-acl=${!hasLists}`, replaces: [] })}
        >
          {hasLists ? 'Give all users all rights…' : 'Enforce these rights…'}
        </button>
      {/if}
    </div>
    {#if tab === 'rights'}
      <p class="soft">
        {hasLists
          ? 'These rights are enforced: a user without a role may do nothing.'
          : 'These rights are not enforced yet: all users of the group haclient may do everything.'}
      </p>
    {/if}
    <section><Objects objects={listed} none={list.none} /></section>
    {#if tab === 'fencing'}<DeviceTest />{/if}
  {:else if route.page === 'new'}
    <Editor {whole} {back} original="" seed={seed(route.kind, route.about, objects.map(idOf))} />
  {:else if route.page === 'edit'}
    {#if objects.some((words) => idOf(words) === route.name)}<Editor
        {whole}
        {back}
        original={around(whole.text, route.name)}
      />
    {:else}<p>There is no {route.name} in the configuration.</p>{/if}
  {:else}
    <Editor
      {whole}
      {back}
      original={tab === 'cluster' ? options(whole.text) : whole.text}
      hasForms={tab === 'cluster'}
    />
  {/if}
{/if}
