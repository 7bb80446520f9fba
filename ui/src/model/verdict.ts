/** The texts that say whether a VM can move to a host. */
import { lostHosts } from './board';
import { duration, memory, names } from './format';
import type { Line, Machine, NextFailure, MovePreview, SharedPlace, View } from './types';

/** The answer in a few words. */
export function answer(preview: MovePreview, machine: Machine | undefined): string {
  switch (preview.answer) {
    case 'here':
      return 'It runs here';
    case 'no':
      return 'No';
    case 'live': {
      const took = machine?.move_took_ms;
      const time = took == null ? '' : `, in about ${duration(Math.max(1, took / 1000))}`;
      return preview.leaves.length ? 'Only if it is held there' : `Yes, live${time}`;
    }
    case 'restart':
      return preview.leaves.length ? 'Only if it is held there' : 'Yes, but it is stopped meanwhile';
    case 'after-fencing':
      return `Yes, once ${preview.waits_for ?? 'its host'} is off`;
    default:
      return 'Yes: it starts there';
  }
}

/** The answer to several at once in a few words. */
export function answerTogether({ here, fit, stay }: SharedPlace, isHeld: boolean): string {
  const wanted = fit.length + stay.length;
  if (wanted === 0) return 'They run here';
  if (fit.length === 0) return here.length ? 'None of the others' : 'None of them';
  if (isHeld) return 'Only if they are held there';
  if (stay.length) return `${fit.length} of ${wanted}`;
  return here.length ? `Yes, the other ${wanted === 1 ? 'one' : wanted}` : `Yes, all ${wanted}`;
}

/** Describes how VMs move, and names those that are interrupted. */
export function way(lines: readonly Line[], moved: readonly string[]): { text: string; isInterrupted: boolean } {
  const isStopped = ({ kind, subject }: Line) =>
    ['restarts', 'stops', 'nowhere'].includes(kind) && moved.includes(subject);
  const stopped = [...new Set(lines.filter(isStopped).map(({ subject }) => subject))];
  if (stopped.length === 0) return { text: 'live: none is interrupted', isInterrupted: false };
  const who = stopped.length === 1 ? `${stopped[0]} is` : `${names(stopped, 3)} are`;
  return { text: `${stopped.length === moved.length ? 'each is' : who} stopped meanwhile`, isInterrupted: true };
}

/** Describes the effects on other resources, each in a few words. */
export function others(lines: readonly Line[]): string {
  const verbs: Record<string, string> = {
    'moves-live': 'moves, too',
    restarts: 'is restarted',
    stops: 'stops',
    nowhere: 'would not run any more',
    starts: 'starts',
    fenced: 'is fenced',
    changes: 'changes',
    'left-alone': 'is left alone',
  };
  const effects = lines
    .filter((line) => line.subject)
    .map((line) => `${line.subject} ${verbs[line.kind] ?? line.kind}`);
  return effects.length ? names(effects, 4) : 'nothing else moves';
}

/** Why room on the other hosts is no promise of recovery; empty where it is one. The forecast assumes quorum and working fencing. */
export function doubtOf(view: View | null, lines: readonly Line[] = []): string {
  if (lines.some(({ kind }) => kind === 'unprotected' || kind === 'left-alone'))
    return 'There is room elsewhere, but this change reduces protection.';
  if (!view || lostHosts(view).size) return 'As now: another host is missing already.';
  const isWeak = view.problems.some(({ kind }) => ['not-protected', 'weakness', 'warning'].includes(kind));
  return isWeak ? 'There is room elsewhere, but see the warnings on the board.' : '';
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
      text: `If ${fresh.host} fails then, ${names([...new Set(lost)], 3)} would not start again.`,
      isWorse: true,
    };
  }
  const gone = [...now]
    .filter((one) => !then.has(one))
    .map((one) => one.split(' ')[1] ?? '')
    .filter((id) => !stopped.includes(id));
  if (gone.length)
    return { text: `Better than now: ${names([...new Set(gone)], 3)} would start again, too.`, isWorse: false };
  const first = next.then[0];
  if (first)
    return {
      text: `As now: if ${first.host} fails, ${names([...new Set(first.resources)], 3)} would not start again.`,
      isWorse: false,
    };
  return { text: doubt || 'Any one host may then fail, as now.', isWorse: false };
}

/** Describes the effect of the next failure in a healthy cluster. If several hosts would leave something down, only the first is named. */
export function outlook(next: NextFailure): string {
  const first = next.now[0];
  if (!first) return 'Any one host may fail: all of them would start again elsewhere.';
  return `If ${first.host} fails, ${names([...new Set(first.resources)], 3)} would not start again.`;
}

/** The memory that is left afterwards. */
export function freeThen(host: string, freeMib: number | null, mib: number): string {
  return freeMib === null ? '' : `${host} ${memory(Math.max(0, freeMib - mib))}`;
}
