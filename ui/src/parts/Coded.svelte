<script lang="ts">
  /** A text of the server, whose commands stand between backticks. */
  let { text }: { text: string } = $props();
</script>

{#each text.split('`') as part, at (at)}{#if at % 2}<code>{part}</code>{:else}{part}{/if}{/each}
