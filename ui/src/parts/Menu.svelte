<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { menu, type Kind } from '../model/menu';

  let { name, kind, x, y }: { name: string; kind: Kind; x: number; y: number } = $props();
  const WIDTH = 248;
  const EDGE = 8;
  let showsAll = $state(false);
  const all = $derived(cluster.view ? menu(cluster.view, kind, name) : []);
  const groups = $derived(
    all.map((group) => group.filter(({ isRare }) => showsAll || !isRare)).filter((group) => group.length),
  );
  let box: HTMLDivElement;

  $effect(() => {
    const before = document.activeElement as HTMLElement | null;
    items()[0]?.focus({ preventScroll: true });
    return () => before?.focus({ preventScroll: true });
  });
  $effect(() => {
    void showsAll;
    box.style.left = `${Math.max(EDGE, Math.min(x, innerWidth - WIDTH - EDGE))}px`;
    box.style.top = `${Math.max(EDGE, Math.min(y, innerHeight - box.offsetHeight - EDGE))}px`;
  });

  function items(): HTMLButtonElement[] {
    return [...box.querySelectorAll('button')];
  }

  function onKey(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const buttons = items();
    if (step) {
      event.preventDefault();
      buttons[
        (buttons.indexOf(document.activeElement as HTMLButtonElement) + step + buttons.length) % buttons.length
      ]?.focus();
    }
    if (event.key === 'Tab') desk.menu = null;
    const item = all.flat().find(({ key }) => key === event.key.toUpperCase());
    if (item && !event.ctrlKey && !event.metaKey && !event.altKey) desk.choose(item);
  }
</script>

<!-- svelte-ignore a11y_interactive_supports_focus -->
<div bind:this={box} class="menu" role="menu" aria-label="Actions for {name}" onkeydown={onKey}>
  <p>{name}</p>
  {#each groups as group, at (at)}
    {#if at}<hr />{/if}
    {#each group as item (item.label)}
      <button role="menuitem" aria-disabled={item.why ? 'true' : undefined} onclick={() => desk.choose(item)}>
        <span>
          {item.label}{#if item.why}<small>{item.why}</small>{/if}
        </span>
        {#if item.key}<kbd aria-hidden="true">{item.key}</kbd>{/if}
      </button>
    {/each}
  {/each}
  {#if all.flat().some(({ isRare }) => isRare)}
    <hr />
    <button role="menuitem" onclick={() => (showsAll = !showsAll)}>{showsAll ? 'Fewer' : 'More'}</button>
  {/if}
</div>
