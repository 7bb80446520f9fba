/** The hosts as targets of a migration. */
import { names } from './format';
import { inWords, strength, type Sentence } from './sentences';
import type { Status } from './task';
import type { Line, Place, SharedPlace } from './types';
import { others } from './verdict';

export interface Target {
  host: string;
  /** The VMs that can move there. */
  fit: string[];
  answer: Status;
  reasons: string;
  /** Whether another resource would have to leave that host. */
  displaces?: boolean;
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

const LEAVING: readonly Line['kind'][] = ['moves-live', 'restarts', 'stops', 'nowhere'];

/** Returns the lines of a move's preview in which another resource leaves the target. */
export function displaced({ host, fit }: Target, lines: readonly Line[]): Line[] {
  return lines.filter(
    ({ kind, subject, from, to }) => LEAVING.includes(kind) && from === host && to !== host && !fit.includes(subject),
  );
}

/** Adds a warning about the `displaced` resources, with the rules that keep them apart from the arriving VMs. */
export function withDisplaced(target: Target, lines: readonly Line[], rules: readonly Sentence[]): Target {
  const leaving = [...new Set(lines.map(({ subject }) => subject))];
  if (leaving.length === 0) return target;
  const isAbout = ({ members }: Sentence, all: readonly string[]) => members.some(({ name }) => all.includes(name));
  const causes = rules
    .filter((rule) => rule.kind === 'colocation' && strength(rule).startsWith('-'))
    .filter((rule) => isAbout(rule, leaving) && isAbout(rule, target.fit))
    .map((rule) => `Rule ${rule.id}: ${inWords(rule)}`);
  return {
    ...target,
    answer: { tone: 'warning', text: `${target.answer.text}, but displaces ${names(leaving, 3)}` },
    reasons: [`${others(lines)}.`, ...causes, target.reasons].join(' ').trim(),
    displaces: true,
  };
}

/** Returns the eligible targets, best first: those that displace nothing, then by free memory. */
export function ranked(targets: readonly Target[], free: ReadonlyMap<string, number | null>): Target[] {
  const room = ({ host }: Target) => free.get(host) ?? 0;
  return targets
    .filter(({ fit }) => fit.length)
    .toSorted((one, other) => Number(!!one.displaces) - Number(!!other.displaces) || room(other) - room(one));
}
