/** Opens the dialogs of the actions on hosts and on the whole cluster. */
import { actions, type Action } from './actions.svelte';
import { api } from './api';
import { hostApi, type UpdateOptions } from './api/host';
import { cluster } from './cluster.svelte';
import { desk } from './desk.svelte';
import { ApiError } from './http';
import { actionFor } from './model/action';
import { names } from './model/format';
import { evacuationPreview, ownRebootNote, protectionWarning, shutdownPreview } from './model/maintenance';
import { toHost } from './model/route';
import type { Proposal, Schemas, View } from './model/types';

function refuse(refusals: readonly string[]): void {
  if (refusals.length) throw new Error(refusals.join('\n'));
}

/** Replaces the open dialog, unless the user has closed it or opened another. */
function replace(title: string, action: Action): void {
  const { current } = actions;
  if (current?.kind === 'custom' && current.title === title) actions.open(action);
}

/** Closes the dialog, and opens the page that shows the task in detail. */
function followOn(address: string): void {
  actions.close();
  if (location.pathname !== address) desk.go(address);
}

/** `accepted` is a preview with interruptions. Its dialog is marked as dangerous, and needs the host's name. */
function evacuation(host: string, reboots: boolean, accepted?: Schemas['EvacuationPreview']): Action {
  const verb = reboots ? 'Reboot' : 'Evacuate';
  const title = `${verb} ${host}`;
  let seen = '';
  async function preview(): Promise<string[]> {
    const found = accepted ?? (await hostApi.considerEvacuation(host, reboots));
    refuse(found.refusals);
    if (found.interruptions.length && !accepted) replace(title, evacuation(host, reboots, found));
    else seen = found.seen;
    const next = await api.nextFailure({ proposals: [{ change: 'standby', host }], since: null }).catch(() => null);
    return [
      ...protectionWarning(host, next),
      ...evacuationPreview(host, reboots, found),
      ...ownRebootNote(cluster.view?.about.host, reboots ? [host] : []),
    ];
  }
  /** A custom role may allow the standby, although it does not allow the task. */
  function withoutRight(failed: unknown): never {
    if (!reboots && failed instanceof ApiError && failed.status === 403)
      replace(title, actionFor({ change: 'standby', host }));
    throw failed;
  }
  return {
    kind: 'custom',
    title,
    verb,
    ...(accepted && { isDangerous: true, typed: host }),
    preview: () => preview().catch(withoutRight),
    run: () => hostApi.applyEvacuation(host, reboots, seen),
    onaccepted: () => followOn(toHost(host)),
  };
}

export function evacuate(host: string): void {
  actions.open(evacuation(host, false));
}

export function reboot(host: string): void {
  actions.open(evacuation(host, true));
}

export function startUpdate(options: UpdateOptions): void {
  let seen = '';
  async function preview(): Promise<string[]> {
    const found = await hostApi.considerUpdate(options);
    refuse(found.refusals);
    seen = found.seen;
    return [
      `The hosts are evacuated and updated in this order: ${found.hosts.join(', ')}. Their VMs move back at the end.`,
      ...found.contents,
      ...(found.warnings.length ? found.warnings : ['No downtime. All VMs migrate live.']),
      ...ownRebootNote(cluster.view?.about.host, options.reboot === 'never' ? [] : found.hosts),
    ];
  }
  actions.open({
    kind: 'custom',
    title: `Update ${options.hosts.length ? names(options.hosts) : 'all hosts'}`,
    verb: 'Start update',
    isDangerous: options.if_blocked === 'stop',
    preview,
    run: () => hostApi.applyUpdate(options, seen),
    onaccepted: () => followOn('/updates'),
  });
}

export function rebalance(): void {
  const title = 'Rebalance VMs';
  async function preview(): Promise<string[]> {
    const { moves, immovable, unsized_vms: unsized } = await hostApi.balance();
    const proposals = moves.map(({ vm, to }): Proposal => ({ change: 'move', resource: vm, host: to }));
    if (proposals.length) replace(title, { kind: 'proposals', title, verb: 'Rebalance', proposals });
    return [
      'No live migration would make the hosts more even.',
      ...(immovable.length ? [`${names(immovable)} cannot migrate live and alone, or would not stay.`] : []),
      ...(unsized.length ? [`The size of ${names(unsized)} is unknown.`] : []),
    ];
  }
  actions.open({
    kind: 'custom',
    title,
    verb: 'OK',
    preview,
    run: () => Promise.resolve({ message: 'Nothing was changed.' }),
  });
}

export function shutDownCluster(view: View, powerOff = false): void {
  const name = view.about.cluster;
  let seen = '';
  async function preview(): Promise<string[]> {
    const found = await hostApi.considerShutdown();
    seen = found.seen;
    return shutdownPreview(found, powerOff);
  }
  async function run(): Promise<{ message: string }> {
    await hostApi.applyShutdown(name, powerOff, seen);
    return { message: `The shutdown has begun. This page loses its connection when ${view.about.host} has stopped.` };
  }
  actions.open({
    kind: 'custom',
    title: `Shut down cluster ${name}`,
    verb: 'Shut down',
    isDangerous: true,
    typed: name,
    preview,
    run,
  });
}
