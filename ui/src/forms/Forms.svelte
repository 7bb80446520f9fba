<script lang="ts">
  import { asked } from '../asked.svelte';
  import { idOf, isMachine, kindOf, named, print, RESOURCES } from '../model/language';
  import { NEW, seed, type New } from '../model/seeds';
  import { sentenceOf } from '../model/sentences';
  import Icon from '../parts/Icon.svelte';
  import Waiting from '../parts/Waiting.svelte';
  import Constraint from './Constraint.svelte';
  import { getDraft, known } from './draft.svelte';
  import { OF_HOSTS, OF_OPERATIONS, SIZES } from './fields';
  import Holder from './Holder.svelte';
  import Primitive from './Primitive.svelte';
  import Rights from './Rights.svelte';
  import Topology from './Topology.svelte';
  import Values from './Values.svelte';

  /** A form for each statement of the draft. */
  const draft = getDraft();
  const found = asked(() => true, known.vocabulary);
  const isRule = (kind: string) => ['location', 'colocation', 'order'].includes(kind);
  /** Constraints name the clone, not what it holds. */
  const resource = $derived(draft.statements.findLast((words) => RESOURCES.includes(kindOf(words))));
  const isHeld = $derived(
    !!resource &&
      draft.objects.some((words) => RESOURCES.includes(kindOf(words)) && named(words).includes(idOf(resource))),
  );
  const additions = $derived<New[]>([
    ...(resource && /primitive|group/.test(kindOf(resource)) && !isHeld && !isMachine(resource)
      ? ['clone' as const]
      : []),
    'location',
    'rule',
    'colocation',
    'order',
  ]);
  const COMMON = [
    'stonith-enabled',
    'no-quorum-policy',
    'maintenance-mode',
    'placement-strategy',
    'storage-loss-timeout',
    'bridge-probes',
  ];
</script>

<Waiting on={found} what="the form" />
{#if found.value}
  {const vocabulary = $derived(found.value)}
  {#each draft.statements as words, at (`${at} ${kindOf(words)}`)}
    {const kind = $derived(kindOf(words))}
    {const isPlain = $derived(!words.some(({ raw }) => raw === 'rule'))}
    {#if kind === 'primitive' && words.length > 2}<Primitive {at} {vocabulary} />
    {:else if ['group', 'clone', 'ms', 'master'].includes(kind)}<Holder {at} {vocabulary} />
    {:else if kind === 'property' && isPlain}<Values
        {at}
        part=""
        title="Cluster options"
        fields={vocabulary.cluster}
        first={COMMON}
      />
    {:else if kind === 'rsc_defaults' && isPlain}<Values
        {at}
        part=""
        title="Resource defaults"
        fields={vocabulary.resource}
        first={['resource-stickiness', 'migration-threshold']}
      />
    {:else if kind === 'op_defaults' && isPlain}<Values
        {at}
        part=""
        title="Operation defaults"
        fields={OF_OPERATIONS}
        first={['timeout']}
      />
    {:else if kind === 'node'}
      <Values {at} part="attributes" title="Attributes" fields={OF_HOSTS} first={['location']} isFree />
      <Values {at} part="utilization" title="Capacity" fields={SIZES} isFree />
    {:else if ['role', 'acl_target', 'acl_group'].includes(kind)}<Rights {at} />
    {:else if kind === 'fencing_topology'}<Topology {at} />
    {:else if !isRule(kind)}<p class="soft">{idOf(words)} has no form. Edit it as text.</p>{/if}
  {/each}
  {#if (resource && idOf(resource)) || draft.statements.some((words) => isRule(kindOf(words)))}
    <section>
      <div class="head"><h2>Placement rules</h2></div>
      {#each draft.statements as words, at (at)}
        {const sentence = $derived(sentenceOf(words))}
        {#if sentence}<Constraint {at} {sentence} />
        {:else if isRule(kindOf(words))}<pre class="rule constraint">{print(words)}</pre>{/if}
      {/each}
      {#if resource && idOf(resource)}
        <div class="buttons adds">
          {#each additions as kind (kind)}
            <button onclick={() => draft.add(seed(kind, idOf(resource), draft.ids()))}>
              <Icon name="plus" />{NEW[kind][0]}
            </button>
          {/each}
        </div>
      {/if}
    </section>
  {/if}
{/if}
