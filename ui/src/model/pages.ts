/** The pages of the navigation, with the words that the search finds them by. */
import type { Route } from './route';

export interface PageLink {
  label: string;
  href: string;
  /** The routes for which the link is the current one. */
  pages: Route['page'][];
  keywords: string;
}

const link = (label: string, href: string, pages: Route['page'][], keywords: string): PageLink => ({
  label,
  href,
  pages,
  keywords,
});

export const MAIN_PAGES = [
  link('Overview', '/', ['board'], 'dashboard datacenter summary status problems cluster board'),
  link('Incidents', '/incidents', ['incidents', 'incident'], 'failover outage failure downtime availability report'),
  link('History', '/history', ['history'], 'log logs events audit syslog timeline undo changes'),
  link('Checks', '/checks', ['checks', 'fix'], 'health capacity admission control recovery time warnings'),
  link('Images', '/images', ['images'], 'iso cd dvd cloud qcow2 upload download content library'),
  link('Backups', '/backups', ['backups'], 'restore restic schedule retention target repository veeam vzdump pbs'),
  link('Configuration', '/config/resources', ['config', 'edit', 'new'], 'settings'),
];

export const ADMINISTRATION_PAGES = [
  link('Network and storage', '/site', ['site'], 'site datastore pool san iscsi nfs lvm drbd bridge bond vlan vswitch'),
  link('Alerts', '/alerts', ['alerts'], 'alarms notifications email mail webhook'),
  link('Users and roles', '/users', ['users'], 'accounts permissions rights'),
  link('API tokens', '/tokens', ['tokens'], 'keys automation ansible rest openapi swagger reference curl'),
  link('Updates', '/updates', ['updates'], 'upgrade patch rolling version'),
  link('Add host', '/hosts/add', ['add-host'], 'new node join cluster'),
];

/** Returns the title of a page's tab, without the cluster's name. The Overview has its headline instead. */
export function titleOf(route: Route): string | undefined {
  if (route.page === 'fence') return `Is ${route.name} off?`;
  if ('name' in route) return route.name;
  const own: Partial<Record<Route['page'], string>> = {
    changes: 'Batch',
    login: 'Log in',
    create: 'New VM',
    import: 'Import VMs',
    foreign: 'Import VMs',
    unknown: 'Page not found',
  };
  return (
    own[route.page] ?? [...MAIN_PAGES, ...ADMINISTRATION_PAGES].find(({ pages }) => pages.includes(route.page))?.label
  );
}
