/** The state of backups, and the form of a restore. */
import { given } from './choices';
import { byName, names } from './format';
import type { Status } from './task';
import type { Machine, Schemas, VmRequest } from './types';

export type Overview = Schemas['BackupOverview'];
export type Target = Schemas['BackupTarget'];
export type Schedule = Schemas['BackupSchedule'];
export type Job = Schemas['BackupJob'];
export type Backup = Schemas['Backup'];

/** A VM without a schedule lacks a recent backup after this time. For the others, the server decides. */
const RECENT_MS = 7 * 86_400_000;

export const CONSISTENCY: Record<string, string> = {
  stopped: 'VM was off',
  frozen: 'File systems frozen',
  crash: 'As after a power cut',
};

export const JOB_KINDS: Record<string, string> = {
  vm: 'Backup',
  cluster: 'Backup of the configuration',
  verify: 'Verification',
  'test-restore': 'Test restore',
  prune: 'Removal of old backups',
};

export function jobState(job: Job): Status {
  if (job.failure) return { tone: 'bad', text: 'Failed' };
  if (job.is_overdue) return { tone: 'warning', text: 'Overdue' };
  return job.last_good_ms == null ? { tone: 'neutral', text: 'Not run yet' } : { tone: 'good', text: 'Good' };
}

export interface Lack {
  vm: string;
  state: Status;
  lastGoodMs: number | null;
  /** The failure of its last attempt. */
  cause: string;
  schedules: string[];
}

const URGENCY = ['bad', 'warning', 'neutral'];

/** Returns the VMs without a recent backup, the most urgent first. */
export function lacking(vms: readonly string[], { jobs, schedules }: Overview, nowMs: number): Lack[] {
  const byVm = new Map<string, Job[]>();
  for (const job of jobs) if (job.kind === 'vm' && job.vm) byVm.set(job.vm, [...(byVm.get(job.vm) ?? []), job]);
  const enabled = schedules
    .filter((one) => one.enabled)
    .map(({ name, selected }) => ({ name, has: new Set(selected) }));
  const all = vms.flatMap((vm): Lack[] => {
    const own = byVm.get(vm) ?? [];
    const lastGoodMs = Math.max(0, ...own.map((job) => job.last_good_ms ?? 0)) || null;
    const selecting = enabled.filter(({ has }) => has.has(vm)).map(({ name }) => name);
    const worst = own.find((job) => job.failure) ?? own.find((job) => job.is_overdue);
    const lack = (state: Status) => [{ vm, state, lastGoodMs, cause: worst?.failure ?? '', schedules: selecting }];
    if (worst) return lack(jobState(worst));
    if (selecting.length) return lastGoodMs ? [] : lack({ tone: 'neutral', text: 'Not run yet' });
    return lastGoodMs && nowMs - lastGoodMs < RECENT_MS ? [] : lack({ tone: 'warning', text: 'No schedule' });
  });
  const rank = ({ state }: Lack) => URGENCY.indexOf(state.tone);
  return all.sort((one, other) => rank(one) - rank(other) || byName.compare(one.vm, other.vm));
}

/** Returns the state of the page. `lacks` are those of `count` VMs. */
export function summaryOf({ targets, jobs }: Overview, lacks: readonly Lack[], count: number): Status {
  if (!targets.length) return { tone: 'warning', text: 'No target' };
  const failed = jobs.find((job) => job.failure);
  const tone = failed ? 'bad' : 'warning';
  if (lacks.length) return { tone, text: `${lacks.length} of ${count} VMs without a recent backup` };
  if (failed) return { tone, text: `${JOB_KINDS[failed.kind] ?? 'Job'} failed` };
  return count ? { tone: 'good', text: 'All VMs are backed up' } : { tone: 'neutral', text: 'No VMs' };
}

/** Describes which VMs a schedule selects. */
export function selectionText({ all, vms, tags, exclude }: Pick<Schedule, 'all' | 'vms' | 'tags' | 'exclude'>): string {
  const chosen = all ? 'All VMs' : names([...vms, ...tags.map((tag) => `tag ${tag}`)], 4);
  return exclude.length ? `${chosen}, except ${names(exclude, 4)}` : chosen;
}

/** Returns the target with a VM's newest backup, or else one that is to get its backups, or else the first. */
export function usualTarget({ jobs, targets }: Overview, vm: string): string {
  const own = jobs.filter(
    (job) => job.kind === 'vm' && job.vm === vm && targets.some(({ name }) => name === job.target),
  );
  own.sort((one, other) => (other.last_good_ms ?? 0) - (one.last_good_ms ?? 0));
  return own[0]?.target ?? targets[0]?.name ?? '';
}

/** Keeps only the newest backup of each VM, and that of the configuration, by name. `all` begins with the newest. */
export function newestOfEach(all: readonly Backup[]): Backup[] {
  const newest = new Map(all.toReversed().map((backup) => [backup.vm ?? '', backup]));
  return [...newest.values()].sort((one, other) => byName.compare(one.vm ?? '', other.vm ?? ''));
}

/** Returns the form of a restore. A VM that still exists is restored beside itself by default. */
export function restoreForm(vm: string, machines: Record<string, Machine>) {
  const isTaken = (name: string) => Object.hasOwn(machines, name);
  let name = isTaken(vm) ? `${vm}-restored` : vm;
  for (let number = 2; isTaken(name); number++) name = `${vm}-restored${number}`;
  return {
    mode: 'new' as 'new' | 'in-place',
    name,
    /** Empty for the pools that the disks had. */
    pool: '',
    /** The bridges that the user has chosen, by those of the backup. */
    bridges: {} as Record<string, string>,
    starts: false,
    deletesReplaced: false,
    isTrusted: false,
    goneCluster: '',
  };
}

export function restoreOf(target: string, vm: string, backup: string, form: ReturnType<typeof restoreForm>): VmRequest {
  const isInPlace = form.mode === 'in-place';
  const restore = {
    vm,
    target,
    backup,
    name: isInPlace ? null : form.name.trim(),
    in_place: isInPlace,
    delete_replaced: isInPlace && form.deletesReplaced,
    pool: given(form.pool),
    bridges: Object.fromEntries(Object.entries(form.bridges).filter(([old, chosen]) => old !== chosen)),
    trust_definition: form.isTrusted,
    start: !isInPlace && form.starts,
    gone_cluster: given(form.goneCluster),
  };
  return { change: 'restore', restore };
}
