<script lang="ts">
  import { desk } from '../desk.svelte';
  import { words } from '../model/tray';
  import Modal from './Modal.svelte';
</script>

<Modal label="Changes from a link" class="offer" onclose={() => desk.answerOffer(false)}>
  <h2>Changes from a link</h2>
  <p>Add them only if they are yours, from the console of another host. Nothing is applied yet.</p>
  <ul>
    {#each desk.offered.proposals as proposal (proposal)}
      <li>
        {words(proposal)}
        {#if proposal.change === 'configure'}<pre class="text">{proposal.text}</pre>{/if}
      </li>
    {/each}
  </ul>
  <div class="buttons">
    <button class="main" onclick={() => desk.answerOffer(false)}>Ignore</button>
    <button onclick={() => desk.answerOffer(true)}>Add to batch</button>
  </div>
</Modal>
