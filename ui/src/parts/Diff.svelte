<script lang="ts">
  /** A text in which lines with + are added and lines with - are removed. */
  let { text }: { text: string } = $props();
</script>

<pre class="text diff">{#each text.trimEnd().split('\n') as line, at (at)}{#if /^( {6})?\+/.test(line)}<ins>{line}</ins
      >{:else if /^( {6})?-/.test(line)}<del>{line}</del>{:else}<span>{line}</span>{/if}{/each}</pre>

<style>
  .diff > * {
    display: block;
    min-height: 1lh;
    text-decoration: none;
  }
  ins {
    background: var(--green-soft);
    color: var(--green);
  }
  del {
    background: var(--red-soft);
    color: var(--red);
  }
</style>
