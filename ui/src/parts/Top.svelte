<script lang="ts">
  import { cluster } from '../cluster.svelte';
  import { desk } from '../desk.svelte';
  import { ADMINISTRATION_PAGES, MAIN_PAGES, type PageLink } from '../model/pages';
  import { problemCount } from '../model/problems';
  import { TONE_MARKS } from '../model/tone';
  import Icon from './Icon.svelte';
  import Mark from './Mark.svelte';
  import Popup from './Popup.svelte';

  /** `isNarrow`: the pages and the tree are behind a button. */
  let { isNarrow }: { isNarrow: boolean } = $props();
  const isCurrent = (link: PageLink) => link.pages.includes(desk.route.page);
  const problems = $derived(cluster.view && !cluster.isCutOff ? problemCount(cluster.view) : null);
</script>

{#snippet links(all: PageLink[], name: string)}
  {#each all as link (link.href)}
    <a class={name} href={link.href} aria-current={isCurrent(link) ? 'page' : undefined}>{link.label}</a>
  {/each}
{/snippet}

<header class="top">
  {#if isNarrow}
    <button class="top-item" aria-label="Pages and tree" onclick={() => (desk.dialog = 'tree')}>
      <Icon name="menu" />
    </button>
  {/if}
  <a class="brand" href="/"><Icon name="anchor" /><b>Hafen</b> <small>{desk.about?.version ?? ''}</small></a>
  {#if !isNarrow}
    <nav aria-label="Pages">
      {@render links(MAIN_PAGES, 'top-item')}
      <Popup isCurrent={ADMINISTRATION_PAGES.some(isCurrent)}>
        {#snippet button()}Administration<Icon name="down" />{/snippet}
        {@render links(ADMINISTRATION_PAGES, '')}
      </Popup>
    </nav>
  {/if}
  <div class="top-tools">
    {#if problems}
      {const { count, tone } = $derived(problems)}
      <a class="problem-count tone-{count ? tone : 'good'}" href="/#problems">
        <Mark mark={count ? TONE_MARKS[tone] : 'yes'} />{count || 'No'} problem{count === 1 ? '' : 's'}
      </a>
    {/if}
    <button class="top-item find" onclick={() => (desk.dialog = 'find')} aria-label="Search, Ctrl K">
      <Icon name="search" /><span class="roomy">Search</span> <kbd class="roomy">Ctrl K</kbd>
    </button>
    {#if !isNarrow}
      <a class="top-item" href="/manual/" target="_blank" aria-label="Manual" title="Manual"><Icon name="help" /></a>
    {/if}
    <Popup label="Account of {desk.user}">
      {#snippet button()}<Icon name="user" /><span class="roomy account">{desk.user}</span>{/snippet}
      <p class="small">Logged in as {desk.user}</p>
      <button onclick={() => desk.turnTheme()}><Icon name="theme" />Light or dark</button>
      <button onclick={() => (desk.dialog = 'keys')}><Icon name="key" />Keyboard shortcuts</button>
      <a href="/manual/" target="_blank"><Icon name="help" />Open the manual</a>
      <button onclick={() => desk.logOut()}><Icon name="logOut" />Log out</button>
    </Popup>
  </div>
</header>
