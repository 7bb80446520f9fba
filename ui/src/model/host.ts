/** A host's page: its VMs with their failovers, its health list, and the evidence about a lost host. */
import { byName, clock, duration, memory, names } from './format';
import { machineState, type Shown } from './marks';
import type { Tone } from './tone';
import type { DeviceAnswer, Evidence, Machine, Schemas, View } from './types';

export type Failover = Schemas['VmProtection'];

/** Returns the time of a failover, to follow "restarts on host3". Empty if it is unknown. */
export function failoverTime({ seconds, is_measured: isMeasured }: Pick<Failover, 'seconds' | 'is_measured'>): string {
  if (seconds == null) return '';
  return `${isMeasured === false ? 'within' : 'in about'} ${duration(seconds)}`;
}

export const lostHosts = (view: View) =>
  new Set(Object.keys(view.hosts).filter((name) => view.hosts[name]?.state === 'unclean'));

export interface VmRow {
  name: string;
  vm: Machine;
  shown: Shown;
  /** Undefined while it is being calculated. */
  failover: Failover | undefined;
}

export function vmRows(view: View, host: string, protection: Schemas['Protection'] | null): VmRow[] {
  const failovers = new Map(protection?.hosts.find((one) => one.host === host)?.vms.map((vm) => [vm.name, vm]));
  const lost = lostHosts(view);
  const here = Object.entries(view.machines).filter(([, vm]) => vm.hosts.includes(host));
  return here.map(([name, vm]) => ({
    name,
    vm,
    shown: machineState(vm, lost, !!view.about.waiting_for),
    failover: failovers.get(name),
  }));
}

const SORT_VALUES = {
  name: (row: VmRow) => row.name,
  state: (row: VmRow) => row.vm.state,
  cpu: (row: VmRow) => row.vm.cpu_percent,
  memory: (row: VmRow) => row.vm.memory_mib,
  uptime: (row: VmRow) => (row.vm.since_ms == null ? null : -row.vm.since_ms),
  // A VM without a target comes first.
  target: (row: VmRow) => row.failover && (row.failover.target ?? ''),
  time: (row: VmRow) => row.failover?.seconds,
};

export type SortKey = keyof typeof SORT_VALUES;

/** Sorts the rows. Unknown values come last in both directions. */
export function sortedRows(rows: readonly VmRow[], key: SortKey, isDescending: boolean): VmRow[] {
  const texts = (one: unknown, other: unknown) => byName.compare(String(one), String(other));
  return [...rows].sort((first, second) => {
    const [one, other] = [SORT_VALUES[key](first), SORT_VALUES[key](second)];
    if (one == null || other == null)
      return Number(one == null) - Number(other == null) || texts(first.name, second.name);
    const order = typeof one === 'number' && typeof other === 'number' ? one - other : texts(one, other);
    return (isDescending ? -order : order) || texts(first.name, second.name);
  });
}

/** Returns the vCPUs that a host gets in the worst failure of another. */
export function reservedCpus(view: View, host: string, protection: Schemas['Protection']): number {
  const arriving = ({ vms }: Schemas['HostProtection']) =>
    vms.reduce((sum, vm) => sum + (vm.target === host ? (view.machines[vm.name]?.cpus ?? 0) : 0), 0);
  return Math.max(0, ...protection.hosts.map(arriving));
}

export interface HealthLine {
  tone: Tone;
  name: string;
  text: string;
}

const LEVEL_TONES: Record<string, Tone> = { ok: 'good', warning: 'warning', error: 'bad' };

export const healthOf = ({ level, name, text }: Schemas['HealthLine']): HealthLine => ({
  tone: LEVEL_TONES[level] ?? 'neutral',
  name,
  text,
});

export function poolHealth(pool: NonNullable<View['pools']>[number]): HealthLine {
  const { size_mib: size, free_mib: free, warn_percent: warnPercent } = pool;
  const name = `Pool ${pool.name}`;
  if (!size || free == null) return { tone: 'neutral', name, text: 'Not measured yet' };
  const tone = 100 * (size - free) >= warnPercent * size ? 'warning' : 'good';
  return { tone, name, text: `${memory(free)} of ${memory(size)} free` };
}

/** Describes a device's reply. One that can read the outlet answers `on` or `off`. */
export function deviceHealth({ device, by, target, was_tried: wasTried, succeeded, answer }: DeviceAnswer): HealthLine {
  const line = (tone: Tone, text: string) => ({ tone, name: device, text });
  const detail = answer && answer !== 'answers' ? ` (${answer})` : '';
  if (!wasTried) return line('neutral', `Not tested from ${by}${detail}`);
  if (!succeeded) return line('bad', `Failed from ${by}${target ? ` for ${target}` : ''}${detail}`);
  if (target && ['on', 'off'].includes(answer)) return line('good', `Reports that ${target} is ${answer}`);
  return line('good', `Responds to ${by}${detail}`);
}

/** Returns a line for each fence device of a host. `answers` are those of a test at `testedMs`. */
export function fenceHealth(
  view: View,
  evidence: Evidence,
  answers: readonly DeviceAnswer[],
  testedMs: number,
  nowMs: number,
): HealthLine[] {
  if (view.fencing?.is_enabled === false)
    return [{ tone: 'bad', name: 'Fencing', text: 'Disabled for the whole cluster' }];
  if (!evidence.devices.length)
    return [{ tone: 'warning', name: 'Fence device', text: `No device can fence ${evidence.host}` }];
  const used = evidence.fencings.find((one) => one.outcome === 'succeeded' && !one.confirmed_by);
  const history = used ? ` The last fencing of ${evidence.host} began at ${clock(used.began_ms, nowMs)}.` : '';
  return evidence.devices.map((device) => {
    const name = `Fence device ${device}`;
    const own = answers.filter((one) => one.device === device);
    const reply = own.find((one) => !one.succeeded) ?? own.find((one) => one.target === evidence.host) ?? own[0];
    // A device can respond, and still fail to switch.
    const hasFailed = !!view.fencing?.failed_devices.includes(device);
    const failure = hasFailed ? 'Failed on its last use or check. ' : '';
    if (!reply)
      return { tone: hasFailed ? 'bad' : 'neutral', name, text: `${failure}Power state not tested yet.${history}` };
    const { tone, text } = deviceHealth(reply);
    return {
      tone: hasFailed && tone !== 'bad' ? 'warning' : tone,
      name,
      text: `${failure}${text}. Tested at ${clock(testedMs, nowMs)}.${history}`,
    };
  });
}

/** Returns the values on which the evidence about a host depends. */
export function evidenceKey(view: View, host: string): string {
  const problems = view.problems.filter((one) => one.host === host || one.asks_about === host);
  const vms = Object.keys(view.machines).filter((name) => view.machines[name]?.hosts.includes(host));
  return JSON.stringify([
    view.hosts[host]?.state,
    view.about.quorate,
    problems.map((one) => [one.kind, one.why, one.asks_about]),
    vms,
  ]);
}

/** Describes when the console's host last heard a host on any cluster link. */
export function lastContact(links: Evidence['links'], nowMs: number): string {
  if (links.some((link) => link.connected)) return 'Connected now';
  const heardMs = Math.max(0, ...links.map((link) => link.heard_ms ?? 0));
  return heardMs ? `${clock(heardMs, nowMs)} (${duration((nowMs - heardMs) / 1000)} ago)` : 'Unknown';
}

/** Returns the warning above the confirmation that a host is off, or above its fencing. */
export function fenceWarning(host: string, isGone: boolean, fates: Evidence['fate']): string {
  const all = fates.map((one) => one.resource);
  const [who, isOne] = [names(all, 12), all.length === 1];
  if (isGone && !all.length)
    return `If ${host} is still running, whatever runs there can run twice and corrupt its data.`;
  if (isGone) return `If ${host} is still running, ${who} will run twice and corrupt ${isOne ? 'its' : 'their'} disks.`;
  if (!all.length) return `Cuts the power of ${host} now. Nothing is known to run there.`;
  const down = fates.filter((one) => !one.host).map((one) => one.resource);
  const then = down.length
    ? `. ${names(down, 12)} cannot restart elsewhere`
    : ` and ${isOne ? `restarts on ${fates[0]?.host}` : 'restart on other hosts'}`;
  return `Cuts the power of ${host} now. ${who} ${isOne ? 'crashes' : 'crash'}${then}.`;
}
