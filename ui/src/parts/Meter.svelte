<script lang="ts">
  /** A labelled bar. `reserved` is drawn hatched after `used`. An unknown `used` leaves the bar empty. */
  type Props = {
    label: string;
    used: number | null | undefined;
    total: number | null | undefined;
    text: string;
    reserved?: number | null | undefined;
  };
  let { label, used, total, text, reserved }: Props = $props();

  const WARNING_PERCENT = 85;
  const percent = (part: number | null | undefined) => (part && total ? Math.max(0, (100 * part) / total) : 0);
  const filled = $derived(Math.min(100, percent(used)));
  const hatched = $derived(Math.min(100 - filled, percent(reserved)));
  const isHigh = $derived(filled >= WARNING_PERCENT || percent(used) + percent(reserved) > 100);
</script>

<div class={['meter', { high: isHigh }]}>
  <span class="meter-label">{label}</span>
  <span class="meter-text">{text}</span>
  <div class="track" aria-hidden="true">
    <i style:width="{filled}%"></i>
    {#if hatched}<i class="reserved" style:width="{hatched}%"></i>{/if}
  </div>
</div>

<style>
  .meter {
    --fill: var(--blue-fill);
    display: grid;
    grid-template-columns: auto minmax(0, 1fr);
    gap: 3px var(--s2);
    font: var(--t-small) var(--sans);
  }
  .high {
    --fill: var(--amber-fill);
  }
  .meter-label {
    color: var(--ink-3);
  }
  .meter-text {
    text-align: right;
  }
  .high .meter-text {
    color: var(--amber);
    font-weight: 600;
  }
  .track {
    grid-column: 1 / -1;
    display: flex;
    height: 8px;
    overflow: hidden;
    border-radius: 4px;
    background: var(--sunk);
  }
  i {
    background: var(--fill);
  }
  .reserved {
    background: repeating-linear-gradient(135deg, var(--fill) 0 1.5px, transparent 1.5px 4px);
  }
</style>
