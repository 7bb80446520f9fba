/** Applies the server's updates to the view of the cluster. */
import type { Machine, View } from './types';

const BY_NAME = ['hosts', 'machines', 'resources'] as const;

/** An update from the server: whole parts, and entries by name. `null` removes an entry. */
export type Difference = { [Part in keyof View]?: View[Part] | Record<string, unknown> };

/** Changes only the values that differ, so that a page redraws only those. */
export function bringUpToDate(view: View, difference: Difference): void {
  const target = view as unknown as Record<string, unknown>;
  for (const [part, value] of Object.entries(difference)) {
    if (!(BY_NAME as readonly string[]).includes(part)) {
      target[part] = value;
      continue;
    }
    const entries = target[part] as Record<string, unknown>;
    for (const [name, entry] of Object.entries(value as Record<string, unknown>)) {
      if (entry === null) Reflect.deleteProperty(entries, name);
      else entries[name] = part === 'machines' ? withLastHost(entry as Machine, view.machines[name]) : entry;
    }
  }
}

function withLastHost(machine: Machine, before: Machine | undefined): Machine {
  const ranOn = before?.hosts.length ? before.hosts : before?.ranOn;
  return ranOn && machine.hosts.length === 0 && machine.condition !== 'idle' ? { ...machine, ranOn } : machine;
}

/** Changes whenever a preview may be out of date. Load figures are not part of it. */
export function situation({ about, hosts, machines, resources, remote_nodes: remotes = [] }: View): string {
  const places = [...Object.values(machines), ...Object.values(resources)].map((one) => [one.condition, one.hosts]);
  const states = [...Object.values(hosts), ...remotes].map((node) => node.state);
  return JSON.stringify([about.version, about.quorate, states, places]);
}

/** Whether a word names something in the cluster. Instances of clones have a number behind their name: `ping:0`. */
export function isKnown(view: View, word: string): boolean {
  if (BY_NAME.some((part) => word in view[part])) return true;
  return `${word}:0` in view.resources;
}
