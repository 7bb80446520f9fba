/** The texts for the preview of changes. */
import { names } from './format';
import type { Line, Outcome, Proposal } from './types';

export function subjects(outcome: Outcome, ...kinds: Line['kind'][]): string[] {
  const found = outcome.lines.filter((line) => kinds.includes(line.kind)).map((line) => line.subject);
  return [...new Set(found)];
}

/** The resources that are interrupted, each once. */
export function interrupted(outcome: Outcome): string[] {
  return subjects(outcome, 'nowhere', 'stops', 'restarts');
}

/** Whether it can be applied without a closer look. */
export function isSafe(outcome: Outcome): boolean {
  return (
    !outcome.interrupts &&
    !outcome.denied &&
    outcome.errors.length === 0 &&
    !outcome.lines.some(({ kind }) => ['nowhere', 'stays', 'unprotected', 'warning'].includes(kind))
  );
}

/** Whether it does no more than its words say, such as "Stop vm1". */
export function isAsNamed(outcome: Outcome, proposal: Proposal): boolean {
  if (!('resource' in proposal) || outcome.denied || outcome.errors.length || outcome.stopped > 1) return false;
  const isOwn = ({ kind, subject }: Line) =>
    kind === 'unprotected'
      ? ['unmanage', 'maintain'].includes(proposal.change)
      : kind === 'starts' ||
        (subject === proposal.resource &&
          ['stop', 'restart', 'ban'].includes(proposal.change) &&
          !['nowhere', 'stays'].includes(kind));
  return outcome.lines.every(isOwn);
}

/** The answer before all else: who cannot leave a host or would not run, then what is interrupted. */
export function summary(outcome: Outcome): string {
  if (outcome.denied) return `${outcome.denied}.`;
  const [nowhere, stays] = [subjects(outcome, 'nowhere'), subjects(outcome, 'stays')];
  const parts = [
    nowhere.length ? `${names(nowhere)} would not run any more.` : '',
    stays.length ? `${names(stays)} cannot leave.` : '',
  ].filter(Boolean);
  const count = outcome.stopped;
  if (count) parts.push(count === 1 ? 'One that runs is interrupted.' : `${count} that run are interrupted.`);
  else if (outcome.interrupts) parts.push('This interrupts what runs.');
  else if (!parts.length) parts.push('Nothing that runs is interrupted.');
  if (outcome.errors.length) parts.push('There is an error.');
  if (outcome.lines.some(({ kind }) => kind === 'warning')) parts.push('There is a warning.');
  return parts.join(' ');
}

/** The same in a line, with what the changes are. Who cannot leave or is interrupted is named before them, where there are several. */
export function inLine(outcome: Outcome): string {
  const words = outcome.changes.map((one) => one.words).join(' · ');
  const starts = outcome.lines.filter(({ kind, to }) => kind === 'starts' && to);
  const started = starts.length === 1 ? ` ${starts[0]?.subject} starts on ${starts[0]?.to}.` : '';
  if (isSafe(outcome)) return `${words}.${started} Nothing is interrupted.`;
  return outcome.changes.length > 1 ? `${summary(outcome)} ${words}` : `${words}. ${summary(outcome)}`;
}

/** Describes the hosts and the reason of a consequence. */
export function place(line: Line): string {
  const { kind, subject, from, to, reason, is_blocked: isBlocked } = line;
  // A line about the whole cluster is a sentence of its own.
  if (!subject) return reason ?? '';
  const way = from && to && from !== to ? `from ${from} to ${to}` : (from ?? to) ? `on ${from ?? to}` : '';
  const isStopped = kind === 'restarts' && from !== to;
  return [
    `${way}${isStopped ? ', stopped meanwhile' : ''}`,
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
