/** Groups, clones and their instances, and the reason behind a score. */
import type { Tone } from './tone';
import type { Resource, Standing, View } from './types';

/** The name without the number of an instance. */
export const configured = (name: string) => name.replace(/:\d+$/, '');

/** A resource and what contains it, from the inside out. */
function lineage(view: View, name: string): string[] {
  const parent = view.resources[name]?.parent;
  return parent ? [name, ...lineage(view, parent)] : [name];
}

/** The clone of which a resource is an instance. Starting or stopping an instance acts on all of them. */
export function cloneOf(view: View, name: string): string | undefined {
  return lineage(view, name)
    .slice(1)
    .find((one) => view.resources[one]?.kind === 'clone');
}

/** The page for a name: events and forecasts name instances without their number. */
export function pageOf(view: View, name: string): string {
  return name in view.resources ? name : (cloneOf(view, `${name}:0`) ?? name);
}

/** The names that events use for a resource or its members. */
export function namesInEvents(view: View, name: string): Set<string> {
  const members = Object.keys(view.resources).filter((one) => lineage(view, one).includes(name));
  return new Set([name, ...members].flatMap((one) => [one, configured(one)]));
}

/** The resources on a host that are not VMs. */
export function resourcesOn(view: View, host: string): [string, Resource][] {
  return Object.entries(view.resources).filter(([, one]) => one.kind === 'primitive' && one.hosts.includes(host));
}

/** The same in a few words; empty where there is nothing. */
export function besides(view: View, host: string): string {
  const all = resourcesOn(view, host);
  const promoted = all.filter(([, one]) => one.state === 'Promoted').length;
  if (all.length === 0) return '';
  return `${all.length} other ${all.length === 1 ? 'resource' : 'resources'}${promoted ? `, ${promoted} promoted` : ''}`;
}

/** The step that decides a score: the one that made it infinite, or else the largest in its direction. */
export function deciding({ steps, score }: Pick<Standing, 'steps' | 'score'>): Standing['steps'][number] | undefined {
  if (score?.endsWith('INFINITY'))
    return steps[steps.findLastIndex(({ after }) => after !== score) + 1] ?? steps.at(-1);
  const sign = score?.startsWith('-') ? -1 : 1;
  const weight = ({ value }: { value: string }) => sign * Number(value.replace('=', '').replace('INFINITY', '1e6'));
  const counted = steps.slice(
    Math.max(
      0,
      steps.findLastIndex(({ value }) => value.startsWith('=')),
    ),
  );
  return counted.filter((step) => weight(step) !== 0).sort((one, other) => weight(other) - weight(one))[0];
}

/** What is known of a resource: it runs, is off on purpose, should run but does not, or may run on a lost host. */
export type Situation = 'running' | 'stopped' | 'down' | 'unknown';

/** Whether a resource may run on a host. Only -INFINITY forbids it, and that is an error only if the resource is down. */
export function standing(host: Standing, situation: Situation): { tone: Tone; text: string } {
  if (host.runs_here && situation === 'unknown') return { tone: 'warning', text: 'May still run here' };
  if (host.runs_here)
    return situation === 'down' ? { tone: 'bad', text: 'Failed here' } : { tone: 'good', text: 'Runs here' };
  const tone = situation === 'down' ? 'bad' : 'neutral';
  if (host.unavailable) return { tone, text: 'Unavailable' };
  if (host.chosen) return { tone: 'busy', text: 'Next host' };
  if (host.score == null || host.score === '-INFINITY') return { tone, text: 'Not eligible' };
  return { tone: 'good', text: host.score.startsWith('-') ? 'Eligible, avoided' : 'Eligible' };
}
