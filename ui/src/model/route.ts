import { NEW, type New } from './seeds';

export const TABS = {
  resources: 'Resources',
  rules: 'Placement rules',
  fencing: 'Fencing',
  cluster: 'Cluster',
  rights: 'Permissions',
  text: 'Text editor',
};

export type Tab = keyof typeof TABS;

export const RESOURCE_TABS = [
  'summary',
  'console',
  'hardware',
  'snapshots',
  'backups',
  'placement',
  'events',
  'configuration',
] as const;
export type ResourceTab = (typeof RESOURCE_TABS)[number];

/** The pages whose address is only their name. */
const PLAIN = [
  'changes',
  'checks',
  'site',
  'updates',
  'incidents',
  'images',
  'backups',
  'alerts',
  'users',
  'tokens',
] as const;

/** The display options of the Overview. */
export interface Look {
  /** Whether all VMs are shown as a table. */
  isList: boolean;
  /** The text of the filter. */
  filter: string;
  /** The sort order of the table. */
  sort: string | null;
}

/** Everything that can be seen has an address. */
export type Route =
  | ({ page: 'board'; move: string[] | null } & Look)
  | { page: 'resource'; name: string; tab: ResourceTab }
  | { page: 'host'; name: string }
  | { page: 'incident'; id: string }
  | { page: 'fence'; name: string; isDrill: boolean }
  | { page: 'config'; tab: Tab }
  | { page: 'edit'; name: string }
  | { page: 'new'; kind: New; about: string }
  | { page: 'import'; names: string }
  | { page: 'fix'; fix: string; about: string }
  | { page: 'history'; from: number; to: number; about: string; story: number; host: string }
  | { page: (typeof PLAIN)[number] | 'create' | 'add-host' | 'foreign' }
  | { page: 'login'; next: string }
  | { page: 'unknown' };

export function route(address: string): Route {
  const url = new URL(address, 'http://host');
  const [first = '', second = '', third = ''] = url.pathname.split('/').slice(1).map(decode);
  if (first === '') return board(url.searchParams);
  const asked = (name: string) => url.searchParams.get(name) ?? '';
  const isVms = first === 'vms' || first === 'machines';
  if (isVms && second === 'new') return { page: 'create' };
  if (first === 'hosts' && second === 'add') return { page: 'add-host' };
  if (first === 'incidents' && second) return { page: 'incident', id: second };
  if (isVms && second === 'import' && third === 'files') return { page: 'foreign' };
  if (isVms && second === 'import') return { page: 'import', names: asked('names') };
  if (first === 'config' && second === 'edit' && third) return { page: 'edit', name: third };
  if (first === 'config' && second === 'new' && Object.hasOwn(NEW, third))
    return { page: 'new', kind: third as New, about: asked('about') };
  if (first === 'config' && Object.hasOwn(TABS, second || 'resources'))
    return { page: 'config', tab: (second || 'resources') as Tab };
  if (first === 'history') {
    const [from = 0, to = 0, story = 0] = ['from', 'to', 'story'].map((name) => Number(asked(name)) || 0);
    return { page: 'history', from, to, story, about: asked('about'), host: asked('host') };
  }
  if ((first === 'vm' || first === 'resource') && second) {
    const wanted = url.hash === '#console' ? 'console' : third === 'edit' ? 'hardware' : third;
    return { page: 'resource', name: second, tab: RESOURCE_TABS.find((tab) => tab === wanted) ?? 'summary' };
  }
  if (first === 'host' && second) return { page: 'host', name: second };
  if (first === 'tasks' && second === 'fence' && third)
    return { page: 'fence', name: third, isDrill: url.searchParams.has('drill') };
  if (first === 'checks' && second === 'fix' && third) return { page: 'fix', fix: third, about: asked('about') };
  const plain = PLAIN.find((page) => page === first);
  if (plain) return { page: plain };
  if (first === 'login') return { page: 'login', next: local(url.searchParams.get('next')) };
  return { page: 'unknown' };
}

function board(asked: URLSearchParams): Route {
  const move = asked.get('move')?.split(',').filter(Boolean);
  return {
    page: 'board',
    move: move?.length ? move : null,
    isList: asked.get('view') === 'list',
    filter: asked.get('filter') ?? '',
    sort: asked.get('sort'),
  };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return '';
  }
}

/** After a log-in only pages of this console are opened. */
function local(next: string | null): string {
  return next?.startsWith('/') && !/^\/[/\\]/.test(next) ? next : '/';
}

export const toResource = (name: string, tab: ResourceTab = 'summary') =>
  `/vm/${encodeURIComponent(name)}${tab === 'summary' ? '' : `/${tab}`}`;
export const toConsole = (name: string) => toResource(name, 'console');
export const toIncident = (id: string) => `/incidents/${encodeURIComponent(id)}`;
export const toHost = (name: string) => `/host/${encodeURIComponent(name)}`;
export const toFence = (name: string, isDrill = false) =>
  `/tasks/fence/${encodeURIComponent(name)}${isDrill ? '?drill' : ''}`;
export const toEdit = (id: string) => `/config/edit/${encodeURIComponent(id)}`;
export const toGuest = (name: string) => toResource(name, 'hardware');
export const toNew = (kind: New, about = '') => `/config/new/${kind}${query({ about })}`;
export const toFix = (fix: string, about: string) => `/checks/fix/${fix}${query({ about })}`;
export const toImport = (names = '') => `/vms/import${query({ names })}`;
export const toForeignImport = () => '/vms/import/files';
export const toHistory = (asked: Partial<Extract<Route, { page: 'history' }>>) =>
  `/history${query({ ...asked, page: '' })}`;

function query(asked: Record<string, string | number>): string {
  const text = new URLSearchParams(
    Object.entries(asked).flatMap(([name, value]) => (value ? [[name, String(value)]] : [])),
  ).toString();
  return text && `?${text}`;
}

export const toMove = (...names: string[]) => `/?move=${names.map(encodeURIComponent).join(',')}`;

export function toBoard({ isList, filter, sort }: Look): string {
  const asked = [
    isList && 'view=list',
    filter && `filter=${encodeURIComponent(filter)}`,
    isList && sort && `sort=${encodeURIComponent(sort)}`,
  ];
  const text = asked.filter(Boolean).join('&');
  return text ? `/?${text}` : '/';
}
