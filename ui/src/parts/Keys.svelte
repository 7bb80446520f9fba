<script lang="ts">
  import { desk } from '../desk.svelte';
  import { KEYS, letters } from '../keys';
  import Modal from './Modal.svelte';

  let isOn = $state(letters.isOn);
  $effect(() => {
    letters.isOn = isOn;
  });
</script>

<Modal label="Keyboard shortcuts" class="keys">
  <h2>Keyboard shortcuts</h2>
  <p>For everything else, <a href="/manual/" target="_blank">open the manual</a>.</p>
  <dl>
    {#each KEYS as [key, text] (key)}
      <dt><kbd>{key}</kbd></dt>
      <dd>{text}</dd>
    {/each}
  </dl>
  <label><input type="checkbox" bind:checked={isOn} /> Letters without Ctrl work as shortcuts</label>
  <button onclick={() => (desk.dialog = null)}>Close</button>
</Modal>
