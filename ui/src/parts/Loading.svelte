<script lang="ts">
  /** Shows "Loading WHAT…", or `text` if that is given. */
  let { what = '', text }: { what?: string; text?: string } = $props();
</script>

<p class="loading" role="status"><i></i>{text ?? (what ? `Loading ${what}…` : 'Loading…')}</p>

<style>
  p {
    display: flex;
    align-items: center;
    gap: var(--s2);
    padding: var(--s2) 0;
    color: var(--ink-2);
  }
  i {
    flex: none;
    width: 16px;
    height: 16px;
    border: 2px solid var(--line);
    border-top-color: var(--accent);
    border-radius: 50%;
  }
  @media (prefers-reduced-motion: no-preference) {
    i {
      animation: turn 1s steps(12) infinite;
    }
  }
  @keyframes turn {
    to {
      rotate: 1turn;
    }
  }
</style>
