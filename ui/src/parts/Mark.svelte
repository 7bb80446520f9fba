<script lang="ts">
  import type { Mark } from '../model/marks';

  let { mark, label = '' }: { mark: Mark; label?: string } = $props();
</script>

<svg
  class="mark {mark}"
  viewBox="0 0 14 14"
  role={label ? 'img' : undefined}
  aria-label={label || undefined}
  aria-hidden={!label}
>
  {#if mark === 'run'}
    <circle cx="7" cy="7" r="4.5" fill="currentColor" />
  {:else if mark === 'off'}
    <circle cx="7" cy="7" r="3.75" fill="none" stroke="currentColor" stroke-width="1.5" />
  {:else if mark === 'unknown'}
    <circle cx="7" cy="7" r="6.2" fill="none" stroke="currentColor" stroke-width="1.4" />
    <path
      d="M5 5.6a2 2 0 1 1 2.600 1.900Q7 7.800 7 8.600M7 9.800v1.400"
      fill="none"
      stroke="currentColor"
      stroke-width="1.4"
    />
  {:else if mark === 'bad'}
    <rect width="14" height="14" rx="2" fill="currentColor" />
    <path d="M6 3h2l-.3 5H6.3z M6 9.300h2v2H6z" fill="var(--on-fill)" />
  {:else if mark === 'wait'}
    <rect x=".75" y=".75" width="12.5" height="12.5" rx="1.5" fill="none" stroke="currentColor" stroke-width="1.5" />
    <path d="M4.5 4h1.800v6H4.500z M7.7 4h1.800v6H7.700z" fill="currentColor" />
  {:else if mark === 'look'}
    <path d="M7 .6 13.8 13H.2z" fill="currentColor" />
    <path d="M6.2 5h1.600l-.2 3.600H6.400z M6.2 9.600h1.600v1.600H6.200z" fill="var(--on-fill)" />
  {:else if mark === 'work'}
    <circle cx="7" cy="7" r="7" fill="currentColor" />
    <path d="M3.6 7h6M7.3 4.3 10 7l-2.7 2.7" fill="none" stroke="var(--on-fill)" stroke-width="1.6" />
  {:else if mark === 'plan' || mark === 'next'}
    <rect
      x=".75"
      y=".75"
      width="12.5"
      height="12.5"
      rx="1.5"
      fill="none"
      stroke="currentColor"
      stroke-width="1.5"
      stroke-dasharray="2.5 1.7"
    />
    <path d="M4 7h5M7 4.8 9.3 7 7 9.2" fill="none" stroke="currentColor" stroke-width="1.5" />
  {:else if mark === 'change'}
    <rect x="3" y="3" width="8" height="8" fill="currentColor" />
  {:else if mark === 'yes'}
    <path d="m1.5 7.5 3.5 3.7 7.5-8.4" fill="none" stroke="currentColor" stroke-width="2.2" />
  {:else}
    <path d="m2.5 2.5 9 9m0-9-9 9" fill="none" stroke="currentColor" stroke-width="2.2" />
  {/if}
</svg>
