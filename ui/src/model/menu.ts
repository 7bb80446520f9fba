/** The menus of VMs, other resources and hosts. An action that is not allowed now stays in its place, with the reason. */
import { cloneOf, configured } from './resources';
import { toConsole, toEdit, toFence, toGuest, toHost, toMove, toResource } from './route';
import type { Proposal, View } from './types';

export type Kind = 'machine' | 'resource' | 'host';

export interface Item {
  label: string;
  key?: string;
  /** The page that it leads to, */
  href?: string;
  /** and the change that it puts to the others. */
  proposal?: Proposal;
  /** Why it cannot be done now. */
  why?: string;
}

/** Groups of items, with a line between them. */
export function menu(view: View, kind: Kind, name: string): Item[][] {
  return kind === 'host' ? ofHost(view, name) : ofResource(view, name);
}

/** An item that is not allowed where there is a reason. */
function unless(why: string | false | undefined, item: Item): Item {
  return why ? { label: item.label, ...(item.key ? { key: item.key } : {}), why } : item;
}

/** Why something cannot be moved alone. */
export function isBound(view: View, name: string): string | false {
  const resource = view.resources[name];
  if (resource?.parent) return `it moves with ${resource.parent}`;
  return !!resource && !['primitive', 'group'].includes(resource.kind) && 'it runs on several hosts';
}

function ofResource(view: View, resource: string): Item[][] {
  const found = view.machines[resource] ?? view.resources[resource];
  const isDown = found?.hosts.length === 0 || found?.condition === 'wrong';
  const isOff = found?.condition === 'idle';
  const off = isOff && 'it is stopped';
  const down = found?.hosts.length === 0 && 'it does not run';
  const clone = cloneOf(view, resource);
  const shared = clone && `only for all instances: ${clone}`;
  const console = unless(off || down, { label: 'Console', key: 'C', href: toConsole(resource) });
  const id = configured(resource);
  const isMachine = resource in view.machines;
  const failedOn = view.problems.flatMap((one) => (one.resource === id && one.host ? [one.host] : []));
  const here = found?.hosts.length === 1 ? found.hosts : [];
  const others = [...new Set([...failedOn, ...here])].slice(0, 3);
  return [
    [
      { label: isDown ? 'Why does it not run?' : 'Why is it here?', key: 'W', href: toResource(resource) },
      ...(resource in view.machines ? [console] : []),
      unless(off || isBound(view, resource), { label: 'Move…', key: 'M', href: toMove(resource) }),
      ...here.map((host): Item => ({
        label: `Keep it off ${host} (ban)…`,
        proposal: { change: 'ban', resource: clone ?? resource, host },
      })),
      { label: 'Clear its moves and bans', proposal: { change: 'clear', resource: clone ?? resource } },
    ],
    [
      unless(shared || (!isOff && 'it is meant to run'), { label: 'Start', proposal: { change: 'start', resource } }),
      unless(shared || off || down, { label: 'Restart…', proposal: { change: 'restart', resource } }),
      unless(shared || off, { label: 'Stop…', proposal: { change: 'stop', resource } }),
      { label: 'Clean up its failures…', proposal: { change: 'clean-up', resource } },
      ...others.map((host): Item => ({
        label: `Clean up on ${host} only…`,
        proposal: { change: 'clean-up', resource, host },
      })),
    ],
    [
      unless(shared, { label: 'Leave it alone (unmanage)…', proposal: { change: 'unmanage', resource } }),
      unless(shared || (found?.condition === 'good' && 'it is managed'), {
        label: 'Manage it again',
        proposal: { change: 'manage', resource },
      }),
      unless(
        shared,
        found?.in_maintenance
          ? { label: 'End its maintenance', proposal: { change: 'end-maintenance', resource } }
          : { label: 'Maintenance…', proposal: { change: 'maintain', resource } },
      ),
    ],
    [
      { label: 'Edit…', key: 'E', href: toEdit(id) },
      isMachine
        ? { label: 'Memory, disks, delete…', href: toGuest(id) }
        : { label: 'Delete…', proposal: { change: 'configure', text: '', replaces: [id] }, href: LOOK },
    ],
  ];
}

/** An action that affects all resources of a host is always previewed first. */
const LOOK = '/changes';

function ofHost(view: View, host: string): Item[][] {
  const state = view.hosts[host]?.state ?? '';
  const isGone = ['unclean', 'offline'].includes(state);
  return [
    [
      { label: 'What is known of it', href: toHost(host) },
      { label: 'What if it fails?', href: `${toHost(host)}#fails` },
      { label: 'Edit…', key: 'E', href: toEdit(host) },
    ],
    [
      unless(state === 'online' && 'it carries resources', {
        label: state === 'maintenance' ? 'End maintenance' : 'Online',
        proposal: { change: 'online', host },
      }),
      unless(state === 'standby' && 'it is in standby', {
        label: 'Standby…',
        proposal: { change: 'standby', host },
        href: LOOK,
      }),
      unless(state === 'maintenance' && 'it is in maintenance', {
        label: 'Maintenance…',
        proposal: { change: 'maintenance', host },
        href: LOOK,
      }),
    ],
    [{ label: isGone ? 'Is it off?' : 'Fence…', href: toFence(host) }],
  ];
}
