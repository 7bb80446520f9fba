<script lang="ts">
  import { api } from '../api';
  import { asked } from '../asked.svelte';
  import { cluster } from '../cluster.svelte';
  import { clock } from '../model/format';
  import { deviceHealth } from '../model/host';
  import Card from './Card.svelte';
  import HealthList from './HealthList.svelte';
  import Icon from './Icon.svelte';
  import Waiting from './Waiting.svelte';

  let testedMs = $state(0);
  const answers = asked(() => testedMs || null, api.testDevices);
</script>

<Card title="Fence device test">
  {#snippet actions()}
    <button disabled={answers.isWaiting} onclick={() => (testedMs = Date.now())}>
      <Icon name="sync" />Test the devices
    </button>
  {/snippet}
  <div aria-live="polite">
    {#if testedMs}<Waiting on={answers} what="the replies" />{/if}
    {#if answers.value?.length}<HealthList lines={answers.value.map(deviceHealth)} />{/if}
    <p class="soft">
      {#if answers.value?.length === 0}There is no fence device.
      {:else if answers.value}Tested at {clock(testedMs, cluster.now)}. No host was powered off.
      {:else}Checks that each device responds. No host is powered off.{/if}
    </p>
  </div>
</Card>
