/** The objects and actions of the search field. */
import { menu, type Kind } from './menu';
import { TABS, toFence, toHost, toImport, toNew, toResource } from './route';
import { NEW, type New } from './seeds';
import type { Proposal, View } from './types';

export interface Found {
  label: string;
  hint: string;
  /** The page that it leads to, */
  href: string;
  /** and the change that it puts to the others. */
  proposal?: Proposal;
}

const SHOWN_MAXIMUM = 9;

/** The actions that the menu of a row allows now. */
function commands(view: View, kind: Kind, name: string): Found[] {
  const allowed = menu(view, kind, name)
    .flat()
    .filter(({ why }) => !why);
  return allowed.map(({ label, href = '/changes', proposal }) => ({
    label: `${name}: ${label}`,
    hint: 'do',
    href,
    ...(proposal && { proposal }),
  }));
}

/** `move wiki to host3`, typed in full. */
function typedMove(view: View, text: string): Found[] {
  const [, resource = '', host = ''] = /^(?:move|migrate) +(\S+) +(?:to +)?(\S+)$/i.exec(text.trim()) ?? [];
  if (!(host in view.hosts) || !(resource in view.machines || resource in view.resources)) return [];
  return [
    {
      label: `Move ${resource} to ${host}…`,
      hint: 'do',
      href: '/changes',
      proposal: { change: 'move', resource, host },
    },
  ];
}

function all(view: View): Found[] {
  const asked = view.problems.flatMap((problem) => problem.asks_about ?? []);
  const machines = Object.entries(view.machines);
  const hosts = Object.keys(view.hosts);
  return [
    ...[...new Set(asked)].map((host) => ({ label: `Is ${host} off?`, hint: 'task', href: toFence(host) })),
    ...machines.map(([name, machine]) => ({
      label: name,
      hint: machine.hosts.length ? `on ${machine.hosts.join(', ')}` : machine.state,
      href: toResource(name),
    })),
    ...hosts.map((name) => ({ label: name, hint: 'host', href: toHost(name) })),
    ...Object.keys(view.resources).map((name) => ({ label: name, hint: 'resource', href: toResource(name) })),
    ...machines.flatMap(([name]) => commands(view, 'machine', name)),
    ...hosts.flatMap((name) => commands(view, 'host', name)),
    ...Object.keys(view.resources).flatMap((name) => commands(view, 'resource', name)),
    { label: 'New machine', hint: 'create vm', href: '/machines/new' },
    { label: 'Import machines', hint: 'vm', href: toImport() },
    ...Object.entries(NEW).map(([kind, [label]]) => ({ label, hint: `new ${kind}`, href: toNew(kind as New) })),
    ...Object.entries(TABS).map(([tab, label]) => ({ label, hint: 'configuration', href: `/config/${tab}` })),
    ...['true', 'false'].map((value) => ({
      label: `${value === 'true' ? 'Begin' : 'End'} maintenance mode of the cluster`,
      hint: 'do',
      href: '/changes',
      proposal: { change: 'configure' as const, text: `property maintenance-mode=${value}`, replaces: [] },
    })),
    { label: 'Networks and storage', hint: 'site', href: '/site' },
    { label: 'Would we survive a failure?', hint: 'checks, capacity', href: '/checks' },
    { label: 'Undo a change', hint: 'history', href: '/history' },
    { label: 'Your changes', hint: 'page', href: '/changes' },
    { label: 'What happened last night?', hint: 'history', href: '/history' },
  ];
}

/** All words must occur; what begins with the first one comes first. */
export function find(view: View, text: string): Found[] {
  const words = text
    .toLowerCase()
    .replace(/^migrate /, 'move ')
    .split(/\s+/)
    .filter(Boolean);
  const searchText = (one: Found) => `${one.label} ${one.hint}`.toLowerCase();
  // `start` must not match Restart, nor `manage` Unmanage.
  const has = (one: Found, word: string) =>
    searchText(one).includes(one.proposal && ['start', 'manage'].includes(word) ? ` ${word}` : word);
  const found = all(view).filter((one) => words.every((word) => has(one, word)));
  const first = words[0];
  const rank = (one: Found) => (first && one.label.toLowerCase().startsWith(first) ? 0 : 1);
  return [...typedMove(view, text), ...found.sort((one, other) => rank(one) - rank(other))].slice(0, SHOWN_MAXIMUM);
}
