/** The pages that are loaded when they are first opened. */
import { desk } from './desk.svelte';
import type { Route } from './model/route';

const config = () => import('./pages/Config.svelte');

const LOADERS = {
  'add-host': () => import('./pages/AddHost.svelte'),
  alerts: () => import('./pages/Alerts.svelte'),
  backups: () => import('./pages/Backups.svelte'),
  changes: () => import('./pages/Changes.svelte'),
  checks: () => import('./pages/Checks.svelte'),
  config,
  create: () => import('./pages/Create.svelte'),
  edit: config,
  fence: () => import('./pages/Fence.svelte'),
  fix: () => import('./pages/HostFix.svelte'),
  foreign: () => import('./pages/ForeignImport.svelte'),
  history: () => import('./pages/History.svelte'),
  host: () => import('./pages/Host.svelte'),
  images: () => import('./pages/Images.svelte'),
  import: () => import('./pages/Import.svelte'),
  incident: () => import('./pages/Incident.svelte'),
  incidents: () => import('./pages/Incidents.svelte'),
  new: config,
  resource: () => import('./pages/Resource.svelte'),
  site: () => import('./pages/Site.svelte'),
  tokens: () => import('./pages/Tokens.svelte'),
  updates: () => import('./pages/Updates.svelte'),
  users: () => import('./pages/Users.svelte'),
} satisfies Record<Exclude<Route['page'], 'board' | 'login' | 'unknown'>, unknown>;

type Name = keyof typeof LOADERS;
type Loaded = { [Page in Name]?: Awaited<ReturnType<(typeof LOADERS)[Page]>>['default'] };

class Lazy {
  pages = $state.raw<Loaded>({});
  /** The page whose files could not be loaded. Browsers remember such a failure, so only a reload tries again. */
  failed = $state<string | null>(null);

  async load(page: Route['page']): Promise<void> {
    if (!(page in LOADERS) || page in this.pages) return;
    if (await desk.isOutdated()) return location.reload();
    try {
      const { default: component } = await LOADERS[page as Name]();
      this.pages = { ...this.pages, [page]: component };
    } catch {
      this.failed = page;
    }
  }
}

export const lazy = new Lazy();
