/** Evacuations, reboots, updates and the cluster's shutdown, in words. */
import { names } from './format';
import type { Status } from './task';
import type { NextFailure, Schemas, TaskView, View } from './types';
import { nextFailure } from './verdict';

export type MaintenanceRun = Schemas['MaintenanceRun'];

const KINDS = ['drain', 'reboot-host', 'update'];
/** Limit of the migrations that a preview lists. */
const LISTED_MAXIMUM = 12;

/** Returns the values on which the progress of evacuations, reboots and updates depends. Null if there is none. */
export function runsKey(tasks: readonly TaskView[]): unknown[] | null {
  const own = tasks.filter((task) => KINDS.includes(task.kind));
  return own.length ? own.map(({ id, state, progress }) => [id, state, progress?.step, progress?.total]) : null;
}

/** Warns if VMs lose their protection while a host is empty. `next` is null if the forecast has failed. */
export function protectionWarning(host: string, next: NextFailure | null): string[] {
  if (!next) return ['The effect of the next host failure is unknown.'];
  const { text, isWorse } = nextFailure(next);
  return isWorse ? [`Warning: protection is at risk until ${host} is back online. ${text}`] : [];
}

export function evacuationPreview(host: string, reboots: boolean, preview: Schemas['EvacuationPreview']): string[] {
  const { migrations, interruptions, warnings } = preview;
  const more = migrations.length - LISTED_MAXIMUM;
  return [
    ...(interruptions.length ? interruptions.map((text) => `${text}.`) : ['No VM is interrupted.']),
    ...migrations.slice(0, LISTED_MAXIMUM).map(({ vm, target }) => `${vm} migrates live to ${target}.`),
    ...(more > 0 ? [`${more} more VMs migrate live.`] : []),
    reboots
      ? `${host} then reboots and is checked, and its VMs move back.`
      : `This runs as the task "Drain ${host}". ${host} then stays in standby until you bring it online.`,
    ...warnings.map((text) => `Meanwhile, ${text}.`),
  ];
}

/** Warns that the console goes away for a while, if its own host is among those that may reboot. */
export function ownRebootNote(own: string | undefined, hosts: readonly string[]): string[] {
  if (!own || !hosts.includes(own)) return [];
  return [
    `This console runs on ${own}, and is unavailable while that reboots. The task goes on, and the console of any other host shows it.`,
  ];
}

export function shutdownPreview({ hosts, absent, staying }: Schemas['ShutdownPreview'], powerOff: boolean): string[] {
  return [
    'All VMs and other resources are shut down.',
    powerOff ? `Then ${names(hosts)} power off.` : `Then Hafen stops on ${names(hosts)}. The hosts stay on.`,
    ...staying.map((host) => `${host} stays on, and keeps running the resources that the cluster does not manage.`),
    ...(absent.length ? [`Not shut down, because not connected: ${names(absent)}.`] : []),
    `This console stops too. To start the cluster again, ${powerOff ? 'power on' : 'reboot'} the hosts. The VMs then start by themselves.`,
  ];
}

export interface EvacuationLine extends Status {
  vm: string;
}

/** Returns a line for each VM that the task takes off a host, and for each other VM that is there now. */
export function evacuationLines(view: View, host: string, run: MaintenanceRun, isOpen: boolean): EvacuationLine[] {
  const here = Object.keys(view.machines).filter((name) => view.machines[name]?.hosts.includes(host));
  return [...new Set([...run.vms, ...here])].sort().flatMap((name): EvacuationLine[] => {
    const vm = view.machines[name];
    if (!vm) return [];
    const line = (tone: Status['tone'], text: string) => [{ vm: name, tone, text }];
    if (vm.state === 'migrating') return line('busy', vm.migrates_to ? `Migrating to ${vm.migrates_to}` : 'Migrating');
    if (vm.state === 'unknown') return line('warning', 'Unknown');
    const where = vm.hosts.length ? ` on ${names(vm.hosts)}` : '';
    const state = `${vm.state.charAt(0).toUpperCase()}${vm.state.slice(1)}${where}`;
    if (vm.condition === 'busy') return line('busy', state);
    if (vm.condition === 'wrong') return line('bad', state);
    if (vm.hosts.includes(host)) return isOpen ? line('neutral', 'Waiting') : line('warning', `Still on ${host}`);
    return line(vm.hosts.length ? 'good' : 'warning', state);
  });
}

/**
 * Returns the conclusion of an evacuation that has succeeded. Null if the task does not say so, or if the host is in use again.
 * `isSpare` is whether the other hosts have quorum without this one, which the task does not check.
 */
export function evacuationVerdict(
  view: View,
  host: string,
  task: TaskView,
  isSpare: boolean | null | undefined,
): Status | null {
  const all = [...Object.values(view.machines), ...Object.values(view.resources)];
  const isEmpty = view.hosts[host]?.state === 'standby' && !all.some((one) => one.hosts.includes(host));
  if (task.kind !== 'drain' || task.state !== 'succeeded' || !isEmpty || !view.about.quorate) return null;
  const others = view.hosts[host]?.unprotected_vms ?? [];
  if (others.length) {
    const text = `${host} still runs ${names(others)}, which the cluster does not manage. Leave ${host} on.`;
    return { tone: 'warning', text };
  }
  if (isSpare) return { tone: 'good', text: `${host} is empty and safe to switch off.` };
  if (isSpare === false)
    return {
      tone: 'warning',
      text: `${host} is empty, but the cluster would lose quorum without it. Leave ${host} on.`,
    };
  return { tone: 'neutral', text: `${host} is empty. Whether the cluster keeps quorum without it is not known yet.` };
}

/** Returns the newest evacuation or reboot of a host, or the update whose turn it is, while that still matters. */
export function runOf(
  view: View,
  host: string,
  runs: readonly MaintenanceRun[],
  taskOf: (id: string) => TaskView | undefined,
  nowMs: number,
) {
  const FAILURE_SHOWN_MS = 10 * 60_000;
  const { state, up_seconds: upSeconds } = view.hosts[host] ?? {};
  for (const run of runs) {
    const task = taskOf(run.task);
    if (!task) continue;
    const isOwn = task.kind === 'update' ? run.current === host && !task.is_ended : run.hosts.includes(host);
    if (!isOwn) continue;
    const ageMs = nowMs - (task.ended_ms ?? nowMs);
    const isOfThisBoot = upSeconds == null || ageMs < upSeconds * 1000;
    const isDrained = task.kind === 'drain' && task.state === 'succeeded' && state === 'standby' && isOfThisBoot;
    return !task.is_ended || isDrained || (task.state === 'failed' && ageMs < FAILURE_SHOWN_MS) ? { run, task } : null;
  }
  return null;
}

/** Returns how far an update is with one host. Null if the update leaves the host out. */
export function updateStage(host: string, run: MaintenanceRun, task: TaskView): Status | null {
  if (run.finished.includes(host)) return { tone: 'good', text: 'Updated' };
  if (run.skipped.includes(host)) return { tone: 'warning', text: 'Skipped' };
  if (run.current === host && task.is_ended) return { tone: 'warning', text: 'Not finished' };
  if (run.current === host && task.state === 'halted') return { tone: 'warning', text: 'Needs attention' };
  if (run.current === host) return { tone: 'busy', text: task.progress?.step || 'In progress' };
  if (run.waiting.includes(host)) return { tone: 'neutral', text: task.is_ended ? 'Not updated' : 'Waiting' };
  return null;
}
