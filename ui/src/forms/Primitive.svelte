<script lang="ts">
  import { untrack } from 'svelte';

  import { asked } from '../asked.svelte';
  import { agentOf, freeId, idOf, isDevice, isMachine, kindOf, parts, word } from '../model/language';
  import { advised } from '../model/seeds';
  import type { Vocabulary } from '../model/types';
  import Loading from '../parts/Loading.svelte';
  import { getDraft, known } from './draft.svelte';
  import { field, SIZES } from './fields';
  import Name from './Name.svelte';
  import Operations from './Operations.svelte';
  import Row from './Row.svelte';
  import Values from './Values.svelte';

  let { at, vocabulary }: { at: number; vocabulary: Vocabulary } = $props();
  const draft = getDraft();
  const words = $derived(draft.statements[at] ?? []);
  const isFencing = untrack(() => isDevice(words));
  const name = $derived(agentOf(words));
  const offered = $derived(vocabulary.agents.filter((one) => one.startsWith('stonith:') === isFencing));
  const agent = asked(() => (/^\w+:./.test(name) ? name : null), known.agent);
  const first = $derived([
    'target-role',
    'resource-stickiness',
    ...(agent.value?.actions.some((one) => one.name === 'migrate_to') ? ['allow-migrate'] : []),
    ...(isMachine(words) ? ['on-storage-loss', 'on-network-loss'] : []),
  ]);

  /** The parameters that are shown at first: all of a short list, or those that most fence devices need. */
  const usual = $derived.by(() => {
    const own = (agent.value?.parameters ?? []).filter(
      (one) => !one.is_deprecated && !/^(pcmk_|provides$|stonith-timeout$)/.test(one.name),
    );
    const common = isFencing ? ['ip', 'username', 'password', 'community'] : [];
    return [...(own.length <= 8 ? own.map((one) => one.name) : common), 'pcmk_host_list'];
  });

  const meta = $derived([...vocabulary.resource, { ...field('definition'), is_internal: true }]);

  const without = (isGone: (kind: string) => boolean) =>
    parts(words)
      .filter((part) => !isGone(kindOf(part)))
      .flat();
  const idFor = (agent: string) => (agent.split(/[:/]/).at(-1) ?? '').toLowerCase();

  /** Accepts a short name such as `IPaddr2`. A new resource gets a name, and the operations that its agent recommends. */
  async function choose(typed: string): Promise<void> {
    const text = typed.trim();
    const fitting = offered.filter(
      (one) => one === text || idFor(one) === text.toLowerCase() || one.endsWith(`:${text}`),
    );
    const chosen =
      fitting.find((one) => one.includes(':pacemaker:')) ??
      fitting[0] ??
      (isFencing && !text.includes(':') ? `stonith:${text}` : text);
    const [id, old] = [idOf(words), name];
    if (!draft.isNew(id)) return draft.set(at, words.with(2, word(chosen)));
    // The parameters were those of another agent.
    draft.set(at, without((kind) => kind === 'params' && chosen !== old).with(2, word(chosen)));
    if (!id || id === idFor(old)) draft.rename(id, freeId(idFor(chosen), draft.ids()));
    const found = await known.agent(chosen).catch(() => undefined);
    if (found && name === chosen) draft.set(at, [...without((kind) => kind.startsWith('op')), ...advised(found)]);
  }
</script>

<Row
  label="Agent"
  about={agent.value?.about ?? 'Type part of a name, or choose from the list.'}
  help={agent.value?.help ?? ''}
  error={agent.error}
>
  {#snippet children(id, aria)}
    <input
      {id}
      {...aria}
      list="{id}-agents"
      value={/^(stonith:)?$/.test(name) ? '' : name}
      spellcheck="false"
      autocapitalize="none"
      onchange={(event) => choose(event.currentTarget.value)}
    />
    <datalist id="{id}-agents">
      {#each offered as one (one)}<option value={one}></option>{/each}
    </datalist>
  {/snippet}
</Row>
<Name {at} />
{#if agent.isWaiting && name}<Loading what="the agent's parameters" />{/if}
{#if agent.value || agent.error || name.startsWith('@')}
  {#key agent.value}
    <Values
      {at}
      part="params"
      title="Parameters"
      fields={agent.value?.parameters ?? []}
      first={usual}
      isFree={!agent.value || isFencing}
    />
  {/key}
  <Operations {at} agent={agent.value} />
  <Values {at} part="meta" title="Meta attributes" fields={meta} first={isFencing ? [] : first} />
  {#if !isFencing}<Values {at} part="utilization" title="Utilization" fields={SIZES} />{/if}
{/if}
