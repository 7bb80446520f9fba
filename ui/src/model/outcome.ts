/** The texts for the preview of changes. */
import { names } from './format';
import type { Tone } from './tone';
import type { Line, Outcome } from './types';

export function subjects(outcome: Outcome, ...kinds: Line['kind'][]): string[] {
  const found = outcome.lines.filter((line) => kinds.includes(line.kind)).map((line) => line.subject);
  return [...new Set(found)];
}

/** The resources that are interrupted, each once. */
export function interrupted(outcome: Outcome): string[] {
  return subjects(outcome, 'nowhere', 'stops', 'restarts');
}

/** Returns the colour of a preview. `isRiskier`: the next host failure would be worse afterwards. */
export function outcomeTone(outcome: Outcome, isRiskier = false): Tone {
  if (outcome.denied || outcome.errors.length || subjects(outcome, 'fenced', 'nowhere', 'stays').length) return 'bad';
  const hasWarning = subjects(outcome, 'unprotected', 'left-alone', 'warning').length > 0;
  return outcome.interrupts || hasWarning || isRiskier ? 'warning' : 'good';
}

/** Sums a preview up: the harm by name, or that there is none. */
export function summary(outcome: Outcome): string {
  if (outcome.denied) return `${outcome.denied}.`;
  const sentence = (kind: Line['kind'], rest: string) => {
    const all = subjects(outcome, kind);
    return all.length ? `${names(all, 4)} ${rest}.` : '';
  };
  const harm = [
    sentence('fenced', 'will be fenced'),
    sentence('nowhere', 'will stop, with no host left to run on'),
    sentence('stays', 'cannot be moved'),
    sentence('stops', 'will be stopped'),
    sentence('restarts', 'will be restarted'),
    sentence('left-alone', 'will not be protected'),
  ].filter(Boolean);
  const count = (number: number, what: string) => (number ? `${number} ${what}${number === 1 ? '' : 's'}.` : '');
  const warnings = outcome.lines.filter(({ kind }) => kind === 'warning' || kind === 'unprotected');
  const otherwise = outcome.interrupts
    ? 'Running resources will be interrupted.'
    : outcome.errors.length
      ? ''
      : 'No downtime.';
  return [harm.join(' ') || otherwise, count(outcome.errors.length, 'error'), count(warnings.length, 'warning')]
    .filter(Boolean)
    .join(' ');
}

/** Describes the hosts and the reason of a consequence. */
export function place(line: Line): string {
  const { kind, subject, from, to, reason, is_blocked: isBlocked } = line;
  // A line about the whole cluster is a sentence of its own.
  if (!subject) return reason ?? '';
  const way = from && to && from !== to ? `from ${from} to ${to}` : (from ?? to) ? `on ${from ?? to}` : '';
  const isStopped = kind === 'restarts' && from !== to;
  return [
    `${way}${isStopped ? ', with downtime' : ''}`,
    reason ? `(${reason})` : '',
    isBlocked ? '– not possible now' : '',
  ]
    .filter(Boolean)
    .join(' ');
}

/** Whether a preview shows errors: it was refused, or it lists some. */
export function hasErrors(preview: { error: string; value: { errors: readonly string[] } | undefined }): boolean {
  return !!preview.error || !!preview.value?.errors.length;
}
