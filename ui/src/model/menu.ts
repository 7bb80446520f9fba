/** The menus of VMs, other resources and hosts. An action that is not possible now stays in its place, with the reason. */
import { actionFor, POWER_VERBS, type Action, type PowerAction } from './action';
import { cloneOf, configured } from './resources';
import { toConsole, toEdit, toFence, toGuest, toHost, toResource } from './route';
import type { Proposal, View } from './types';

export type Kind = 'machine' | 'resource' | 'host';

/** An item leads to a page, or opens the dialog of an action or of a single change. */
export interface Item {
  label: string;
  key?: string;
  href?: string;
  action?: Action;
  proposal?: Proposal;
  /** An action on a host or the cluster that has a preview of its own. */
  command?: { name: 'evacuate' | 'reboot'; host: string } | { name: 'rebalance' | 'shut-down-cluster' };
  /** The reason why it is not possible now. */
  why?: string;
  /** Whether the menu lists it only under "More". */
  isRare?: true;
  /** Other words that the search finds it by. */
  keywords?: string;
}

/** Limit of hosts for which a menu offers a clean-up of their own. */
const CLEAN_UP_HOSTS_MAXIMUM = 3;

const HARDWARE_KEYWORDS = 'memory cpu disk resize settings network card nic vlan cd iso eject';

/** Returns groups of items, with a line between them. */
export function menu(view: View, kind: Kind, name: string): Item[][] {
  if (kind === 'host') return ofHost(view, name);
  const vm = view.machines[name];
  // A template that runs or has failed needs the commands of a VM.
  return vm?.template && vm.condition === 'idle' ? ofTemplate(name) : ofResource(view, name);
}

/** Disables an item if there is a reason. */
function unless(why: string | false | undefined, item: Item): Item {
  const { label, key, isRare } = item;
  return why ? { label, ...(key && { key }), ...(isRare && { isRare }), why } : item;
}

const rare = (item: Item): Item => ({ ...item, isRare: true });

/** Returns the reason why a resource cannot be moved alone. */
export function isBound(view: View, name: string): string | false {
  const resource = view.resources[name];
  if (resource?.parent) return `Moves with ${resource.parent}`;
  return !!resource && !['primitive', 'group'].includes(resource.kind) && 'Runs on several hosts';
}

const POWER_KEYWORDS: Record<PowerAction, string> = {
  start: 'power on boot',
  shutdown: 'shutdown stop power off halt',
  reboot: 'restart guest',
  'force-off': 'power off poweroff hard kill destroy',
  reset: 'hard',
  pause: 'suspend freeze',
  resume: 'unpause continue',
};

function powerItems(view: View, vm: string): Item[] {
  const { condition, state, hosts = [] } = view.machines[vm] ?? {};
  const item = (action: PowerAction, why?: string | false) =>
    unless(why, {
      label: `${POWER_VERBS[action]}…`,
      action: { kind: 'power', vm, action },
      keywords: POWER_KEYWORDS[action],
    });
  if (condition === 'idle' && hosts.length === 0) return [item('start')];
  const notRunning =
    state !== 'running' && (state === 'stopped' || state === 'failed' ? 'Not running' : `Its state is ${state}`);
  return [
    ...(state === 'stopping' ? [item('start')] : []),
    item('shutdown'),
    item('reboot', notRunning),
    item('force-off'),
    item('reset', notRunning),
    state === 'paused' ? item('resume') : item('pause', notRunning),
  ];
}

function ofTemplate(name: string): Item[][] {
  const change = (label: string, fragment: string, keywords: string) => ({
    label,
    href: `${toGuest(name)}#${fragment}`,
    keywords,
  });
  return [
    [change('Clone…', 'clone', 'copy deploy new'), change('Convert to VM…', 'convert', 'undo template')],
    [
      { label: 'Hardware…', href: toGuest(name), keywords: HARDWARE_KEYWORDS },
      change('Rename…', 'rename', 'name'),
      change('Delete…', 'delete', 'remove'),
    ],
  ];
}

function ofResource(view: View, resource: string): Item[][] {
  const isVm = resource in view.machines;
  const found = view.machines[resource] ?? view.resources[resource];
  const isOff = found?.condition === 'idle';
  const stopped = isOff && 'Stopped';
  const nowhere = stopped || (found?.hosts.length === 0 && 'Not on any known host');
  const clone = cloneOf(view, resource);
  const shared = clone && `Only for all instances of ${clone}`;
  const id = configured(resource);
  const failedOn = view.problems.flatMap((one) => (one.resource === id && one.host ? [one.host] : []));
  const hasFailed = failedOn.length > 0 || found?.condition === 'wrong' || found?.condition === 'warn';
  const here = found?.hosts.length === 1 ? found.hosts : [];
  const change = (label: string, proposal: Proposal, keywords = ''): Item => ({ label, proposal, keywords });
  const restart = unless(shared || nowhere, change('Restart…', { change: 'restart', resource }));
  const cleanUp = change('Clean up failures…', { change: 'clean-up', resource }, 'cleanup retry');
  const clear = change('Clear moves and bans…', { change: 'clear', resource: clone ?? resource });
  const isHeld = view.problems.some((one) => one.resource === id && one.kind === 'move');
  const unmanage = unless(shared, change('Unmanage…', { change: 'unmanage', resource }));
  const manage = unless(
    shared || (found?.condition === 'good' && 'Already managed'),
    change('Manage…', { change: 'manage', resource }),
  );
  // An unmanaged resource that runs has a warning.
  const mayBeUnmanaged = found?.condition === 'warn' && !found.in_maintenance && found.state !== 'paused';
  const edit = { label: 'Edit…', key: 'E', href: toEdit(id) };
  return [
    [
      ...(isVm
        ? [unless(nowhere, { label: 'Console', key: 'C', href: toConsole(resource), keywords: 'vnc serial' })]
        : []),
      unless(stopped || isBound(view, resource), {
        label: 'Migrate…',
        key: 'M',
        action: { kind: 'migrate', vms: [resource] },
        keywords: 'move vmotion live migration relocate',
      }),
    ],
    isVm
      ? powerItems(view, resource)
      : [
          unless(shared || (!isOff && 'Already meant to run'), change('Start…', { change: 'start', resource })),
          unless(shared || stopped, change('Stop…', { change: 'stop', resource })),
          restart,
        ],
    [
      hasFailed ? cleanUp : rare(cleanUp),
      ...[...new Set([...failedOn, ...here])]
        .slice(0, CLEAN_UP_HOSTS_MAXIMUM)
        .map((host) => rare(change(`Clean up on ${host} only…`, { change: 'clean-up', resource, host }))),
      ...(isVm ? [rare(restart)] : []),
      ...here.map((host) => rare(change(`Ban from ${host}…`, { change: 'ban', resource: clone ?? resource, host }))),
      isHeld ? clear : rare(clear),
      ...(mayBeUnmanaged ? [manage, rare(unmanage)] : [unmanage, rare(manage)]),
      found?.in_maintenance
        ? unless(shared, change('Resume HA…', { change: 'end-maintenance', resource }, 'end exit maintenance mode'))
        : rare(unless(shared, change('Pause HA (maintenance)…', { change: 'maintain', resource }, 'mode'))),
    ],
    [
      { label: 'Placement', key: 'W', href: toResource(resource, 'placement'), keywords: 'why explain scores' },
      ...(isVm
        ? [
            { label: 'Hardware…', href: toGuest(id), keywords: HARDWARE_KEYWORDS },
            rare({ label: 'Snapshots', href: toResource(id, 'snapshots'), keywords: 'checkpoint revert rollback' }),
            rare({ label: 'Backups', href: toResource(id, 'backups'), keywords: 'restore' }),
            rare(edit),
            { label: 'Rename…', href: `${toGuest(id)}#rename`, keywords: 'name' },
            rare({ label: 'Clone…', href: `${toGuest(id)}#clone`, keywords: 'copy' }),
            rare(unless(!isOff && 'Not stopped', { label: 'Make template…', href: `${toGuest(id)}#template` })),
            { label: 'Delete…', href: `${toGuest(id)}#delete`, keywords: 'remove' },
          ]
        : [edit, { label: 'Delete…', action: deletion(id), keywords: 'remove' }]),
    ],
  ];
}

function deletion(id: string): Action {
  const proposals: Proposal[] = [{ change: 'configure', text: '', replaces: [id] }];
  return { kind: 'proposals', title: `Delete ${id}`, verb: 'Delete', proposals };
}

function ofHost(view: View, host: string): Item[][] {
  const state = view.hosts[host]?.state ?? '';
  const isGone = ['unclean', 'offline'].includes(state);
  const online: Proposal = { change: 'online', host };
  const resume = { ...actionFor(online), title: `Resume HA on ${host}`, verb: 'Resume HA' };
  return [
    [
      { label: 'Summary', href: toHost(host) },
      { label: 'Edit attributes…', key: 'E', href: toEdit(host) },
    ],
    [
      unless(state === 'standby' && 'Already in standby', {
        label: 'Evacuate (standby)…',
        // The task needs a host that is online. Any other host can still be put into standby.
        ...(state === 'online' ? { command: { name: 'evacuate', host } } : { proposal: { change: 'standby', host } }),
        keywords: 'drain empty enter maintenance mode',
      }),
      unless(isGone && 'Not responding', { label: 'Reboot host…', command: { name: 'reboot', host } }),
      ...(state === 'online' ? [rare({ label: 'Set standby only…', proposal: { change: 'standby', host } })] : []),
      state === 'maintenance'
        ? { label: 'Resume HA…', action: resume, keywords: 'online end exit maintenance mode' }
        : { label: 'Pause HA (maintenance)…', proposal: { change: 'maintenance', host }, keywords: 'unmanage' },
      ...(['online', 'maintenance'].includes(state)
        ? []
        : [{ label: 'Bring online…', proposal: online, keywords: 'end exit standby maintenance mode' }]),
    ],
    [{ label: isGone ? `Is ${host} off?` : 'Fence…', href: toFence(host), keywords: 'fence stonith' }],
  ];
}
