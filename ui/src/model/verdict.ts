/** The texts that say whether a VM can move to a host. */
import { lostHosts } from './board';
import { duration, memory, names } from './format';
import type { Line, Machine, NextFailure, MovePreview, SharedPlace, View } from './types';

/** The answer in a few words. */
export function answer(preview: MovePreview, machine: Machine | undefined): string {
  switch (preview.answer) {
    case 'here':
      return 'Current host';
    case 'no':
      return 'Not eligible';
    case 'live': {
      const took = machine?.move_took_ms;
      const time = took == null ? '' : `, about ${duration(Math.max(1, took / 1000))}`;
      return preview.leaves.length ? 'Possible only with a rule' : `Live migration possible${time}`;
    }
    case 'restart':
      return preview.leaves.length ? 'Possible only with a rule' : 'Possible with a restart';
    case 'after-fencing':
      return `Possible once ${preview.waits_for ?? 'the lost host'} is confirmed off`;
    default:
      return 'Can start here';
  }
}

/** The answer to several at once in a few words. */
export function answerTogether({ here, fit, stay }: SharedPlace, isHeld: boolean): string {
  const wanted = fit.length + stay.length;
  if (wanted === 0) return 'Current host';
  if (fit.length === 0) return here.length ? 'None of the others can move here' : 'None can move here';
  if (isHeld) return 'Possible only with a rule';
  if (stay.length) return `${fit.length} of ${wanted} can move here`;
  return here.length ? `The other ${wanted === 1 ? 'one' : wanted} can move here` : `All ${wanted} can move here`;
}

/** Describes how VMs move, and names those that are interrupted. */
export function way(lines: readonly Line[], moved: readonly string[]): { text: string; isInterrupted: boolean } {
  const isStopped = ({ kind, subject }: Line) =>
    ['restarts', 'stops', 'nowhere'].includes(kind) && moved.includes(subject);
  const stopped = [...new Set(lines.filter(isStopped).map(({ subject }) => subject))];
  if (stopped.length === 0) return { text: 'Live, no downtime', isInterrupted: false };
  const who = stopped.length === 1 ? `${stopped[0]} is` : `${names(stopped, 3)} are`;
  return {
    text: `${stopped.length === moved.length && moved.length > 1 ? 'All are' : who} restarted`,
    isInterrupted: true,
  };
}

/** Describes the effects on other resources, each in a few words. */
export function others(lines: readonly Line[]): string {
  const verbs: Record<string, string> = {
    'moves-live': 'migrates live',
    restarts: 'is restarted',
    stops: 'stops',
    nowhere: 'cannot run afterwards',
    starts: 'starts',
    fenced: 'is fenced',
    changes: 'changes',
    'left-alone': 'is unmanaged',
  };
  const effects = lines
    .filter((line) => line.subject)
    .map((line) => `${line.subject} ${verbs[line.kind] ?? line.kind}`);
  return effects.length ? names(effects, 4) : 'Nothing';
}

/** Why room on the other hosts is no promise of recovery; empty where it is one. The forecast assumes quorum and working fencing. */
export function doubtOf(view: View | null, lines: readonly Line[] = []): string {
  if (lines.some(({ kind }) => kind === 'unprotected' || kind === 'left-alone'))
    return 'The other hosts have room, but this change reduces protection.';
  if (!view || lostHosts(view).size) return 'Another host is already missing.';
  const isWeak = view.problems.some(({ kind }) => ['not-protected', 'weakness', 'warning'].includes(kind));
  return isWeak ? 'The other hosts have room, but see the warnings on the Overview.' : '';
}

/** Compares the effects of losing any one host before and after the changes. `stopped`: the resources that they stop for good. */
export function nextFailure(
  next: NextFailure,
  doubt = '',
  stopped: readonly string[] = [],
): { text: string; isWorse: boolean } {
  const key = (all: NextFailure['now']) =>
    new Set(all.flatMap((one) => one.resources.map((id) => `${one.host} ${id}`)));
  const [now, then] = [key(next.now), key(next.then)];
  const isFresh = (host: string, id: string) => !now.has(`${host} ${id}`);
  const fresh = next.then.find((one) => one.resources.some((id) => isFresh(one.host, id)));
  if (fresh) {
    const lost = fresh.resources.filter((id) => isFresh(fresh.host, id));
    return {
      text: `If ${fresh.host} fails afterwards, ${names([...new Set(lost)], 3)} cannot restart.`,
      isWorse: true,
    };
  }
  const gone = [...now]
    .filter((one) => !then.has(one))
    .map((one) => one.split(' ')[1] ?? '')
    .filter((id) => !stopped.includes(id));
  if (gone.length)
    return { text: `Better than now: ${names([...new Set(gone)], 3)} can also restart.`, isWorse: false };
  const first = next.then[0];
  if (first)
    return {
      text: `Unchanged: if ${first.host} fails, ${names([...new Set(first.resources)], 3)} cannot restart.`,
      isWorse: false,
    };
  return { text: doubt || 'Still protected against the failure of one host.', isWorse: false };
}

/** The memory that is left afterwards. */
export function freeThen(host: string, freeMib: number | null, mib: number): string {
  return freeMib === null ? '' : `${memory(Math.max(0, freeMib - mib))} on ${host}`;
}
