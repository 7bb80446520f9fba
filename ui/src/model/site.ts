/** The texts for the hosts' interfaces and LUNs, and for the plan of a site file. */
import type { Tone } from './tone';
import type { PlanSummary, Schemas } from './types';

export function interfaceText({ kind, master, addresses, mtu }: Schemas['InterfaceView']): string {
  return [kind || 'NIC', master && `port of ${master}`, ...addresses, mtu !== 1500 && `MTU ${mtu}`]
    .filter(Boolean)
    .join(', ');
}

/** A bridge without ports in use has no carrier, which is no fault. */
export function interfaceState(one: Schemas['InterfaceView']): { tone: Tone; text: string } {
  if (!one.is_up) return { tone: 'neutral', text: 'Disabled' };
  return one.has_carrier || one.kind === 'bridge' ? { tone: 'good', text: 'Up' } : { tone: 'warning', text: 'No link' };
}

export function lunState({ working_paths: working, paths }: Schemas['LunView']): { tone: Tone; text: string } {
  return { tone: working === 0 ? 'bad' : working < paths ? 'warning' : 'good', text: `${working} of ${paths} paths` };
}

const CONCLUSIONS: Record<PlanSummary['effect'], string> = {
  nothing: 'No changes.',
  stores: 'The hosts already match the site file. Applying only stores the file.',
  changes: '',
};

/** Describes what changes, without commands and files. */
export function overview(plan: PlanSummary): string {
  const steps = plan.steps.map(({ title, reasons, interruptions }) =>
    [title, ...reasons.map((reason) => `- ${reason}`), ...interruptions].join('\n  '),
  );
  const resources = plan.changes_resources ? "The pools' resources will change." : '';
  return [...steps, resources, CONCLUSIONS[plan.effect]].filter(Boolean).join('\n\n');
}

/** Describes what changes, with all commands and files. */
export const inFull = (plan: PlanSummary) => plan.details + CONCLUSIONS[plan.effect];
