/** The hosts as targets of a migration. */
import type { Status } from './task';
import type { Place, SharedPlace } from './types';

export interface Target {
  host: string;
  /** The VMs that can move there. */
  fit: string[];
  answer: Status;
  reasons: string;
}

/** Limit of the rejected VMs whose reasons are shown for a host. */
const REASONS_MAXIMUM = 3;
const CURRENT: Status = { tone: 'neutral', text: 'Current host' };
const ELIGIBLE: Status = { tone: 'good', text: 'Eligible' };
const NOT_ELIGIBLE: Status = { tone: 'bad', text: 'Not eligible' };

export function targetOf(vm: string, { host, runs_here: runsHere, obstacles }: Place): Target {
  if (runsHere) return { host, fit: [], answer: CURRENT, reasons: '' };
  if (obstacles.length) return { host, fit: [], answer: NOT_ELIGIBLE, reasons: obstacles.join(' ') };
  return { host, fit: [vm], answer: ELIGIBLE, reasons: '' };
}

export function targetOfSeveral({ host, fit, stay }: SharedPlace): Target {
  const shown = stay.slice(0, REASONS_MAXIMUM).map(({ resource, why }) => `${resource}: ${why.join(' ')}`);
  const more = stay.length > shown.length ? [`${stay.length - shown.length} more cannot move there.`] : [];
  const partly: Status = { tone: 'warning', text: `Eligible for ${fit.length} of ${fit.length + stay.length}` };
  const answer = stay.length ? (fit.length ? partly : NOT_ELIGIBLE) : fit.length ? ELIGIBLE : CURRENT;
  return { host, fit, answer, reasons: [...shown, ...more].join(' ') };
}
