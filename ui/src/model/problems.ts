/** The rows of the problem list: which count, whom they affect, and their action. */
import { buttonFor } from './fixes';
import { duration } from './format';
import type { Item } from './menu';
import { toFence, toHost, toResource } from './route';
import { toneOf, type Tone } from './tone';
import type { Problem, Schemas, View } from './types';

type Incident = Pick<Schemas['IncidentSummary'], 'id' | 'hosts' | 'began_ms' | 'ended_ms' | 'vms'>;

/** Allowance for the difference between the clocks of two hosts. */
const CLOCKS_DIFFER_MS = 5_000;

/** Whether a row needs attention. Work in progress and acknowledged warnings do not. */
export const counts = (problem: Problem) => !problem.acknowledged && problem.condition !== 'busy';

export function problemCount(view: View): { count: number; tone: Tone } {
  const open = (view.problems as Problem[]).filter(counts);
  const tone = open.some(({ condition }) => condition === 'wrong') ? 'bad' : open.length ? 'warning' : 'good';
  return { count: open.length, tone };
}

/** Returns the problems of a host or resource, or all. */
export function problemsAbout(view: View, name?: string): Problem[] {
  const all = view.problems as Problem[];
  return name ? all.filter((one) => one.host === name || one.resource === name || one.holds_up.includes(name)) : all;
}

/** Whether a row is about the failure of a host, which has an incident. */
export const isHostFailure = ({ kind, host, since_ms: since }: Problem) =>
  ['fenced', 'host', 'host-lost'].includes(kind) && !!host && since != null;

export function incidentOf(problem: Problem, incidents: readonly Incident[]): Incident | undefined {
  const since = problem.since_ms ?? 0;
  const isCurrent = ({ began_ms: began, ended_ms: ended }: Incident) =>
    began - CLOCKS_DIFFER_MS <= since && since <= (ended ?? Infinity) + CLOCKS_DIFFER_MS;
  return isHostFailure(problem)
    ? incidents.find((one) => one.hosts.includes(problem.host ?? '') && isCurrent(one))
    : undefined;
}

/** A VM or other resource that a problem affects. */
export interface Affected {
  name: string;
  text: string;
  tone: Tone;
}

function current(view: View, name: string, problem: Problem, now: number): Affected {
  const vm = view.machines[name];
  const { hosts = [], condition = 'wrong' } = vm ?? view.resources[name] ?? {};
  const time = problem.since_ms == null ? '' : ` for ${duration((now - problem.since_ms) / 1000)}`;
  const isLost = (host: string) =>
    (view.hosts[host] ?? view.remote_nodes?.find((node) => node.name === host))?.state === 'unclean';
  // A lost host may still run its resources.
  if (vm?.state === 'unknown' || hosts.some(isLost) || isLost(problem.host ?? ''))
    return { name, text: hosts.length ? `unknown${time}` : 'unknown', tone: 'warning' };
  if (hosts.length === 0 && condition === 'wrong') return { name, text: `down${time}`, tone: 'bad' };
  return { name, text: (vm ?? view.resources[name])?.state.toLowerCase() ?? '', tone: toneOf(condition) };
}

/** Lists who is affected, the VMs first. After a failover, the incident knows who was. */
export function affected(view: View, problem: Problem, incident: Incident | undefined, now: number): Affected[] {
  if (incident && problem.kind !== 'host-lost') {
    const hit = incident.vms.filter(({ state }) => state !== 'kept-running');
    return hit.map(({ name, down_ms: down, down_since_ms: since, to }) => {
      if (!to) return current(view, name, { ...problem, since_ms: since }, now);
      const time = down == null ? '' : ` after ${duration(Math.max(1, down / 1000))}`;
      return { name, text: `restarted on ${to}${time}`, tone: 'good' };
    });
  }
  const isVm = (name: string) => name in view.machines;
  const own = problem.resource && isVm(problem.resource) && problem.condition === 'wrong' ? [problem.resource] : [];
  const names = [...new Set([...own, ...problem.holds_up])];
  return [...names.filter(isVm), ...names.filter((name) => !isVm(name))].map((name) =>
    current(view, name, problem, now),
  );
}

/** Returns the one action of a row. */
export function actionOf(problem: Problem): Item | undefined {
  const { kind, proposal, resource, host, asks_about: asked } = problem;
  if (asked) return { label: `Is ${asked} off?`, href: toFence(asked) };
  if (proposal?.change === 'clear') return { label: kind === 'restart' ? 'Start…' : 'Remove rule…', proposal };
  if (proposal?.change === 'clean-up')
    return { label: problem.holds_up.length ? 'Retry…' : 'Clear failures…', proposal };
  if (proposal) return { label: proposal.change === 'move' ? 'Migrate…' : 'Resume HA…', proposal };
  if (kind === 'paused' && resource && problem.condition === 'warn')
    return { label: 'Resume…', action: { kind: 'power', vm: resource, action: 'resume' } };
  if (kind.startsWith('backup-'))
    return { label: 'Open backups', href: resource ? toResource(resource, 'backups') : '/backups' };
  const fix = buttonFor(problem.remedy);
  if (fix && fix.href !== '/') return fix;
  if (resource) return { label: `Open ${resource}`, href: toResource(resource) };
  if (host) return { label: `Open ${host}`, href: toHost(host) };
  return ['warning', 'weakness', 'not-protected'].includes(kind)
    ? { label: 'Open checks', href: '/checks' }
    : undefined;
}
