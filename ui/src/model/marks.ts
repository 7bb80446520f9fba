/** The marks of states. A dot is normal and quiet. A tile wants attention; a filled tile wants yours. */
import type { Condition, Host, Machine } from './types';

export type Mark =
  'run' | 'off' | 'bad' | 'wait' | 'look' | 'work' | 'plan' | 'next' | 'change' | 'yes' | 'no' | 'unknown';

/** A state in a mark and a word; the word is empty where all is well. */
export interface Shown {
  mark: Mark;
  word: string;
  /** Whether the VM is on a lost host that is not proven off. */
  mayRun?: true;
}

const OF_CONDITION: Record<Condition, Mark> = {
  plain: 'run',
  good: 'run',
  idle: 'off',
  busy: 'work',
  warn: 'look',
  wrong: 'bad',
};

export function markOf(condition: Condition): Mark {
  return OF_CONDITION[condition];
}

const DOING: Record<string, string> = {
  starting: 'starts',
  stopping: 'stops',
  migrating: 'moves',
  restarting: 'restarts',
};

/** Returns the state of a VM. `lost`: the hosts that are gone. `isAtWork`: the cluster has not finished its plan. */
export function machineState(machine: Machine, lost: ReadonlySet<string>, isAtWork = false): Shown {
  const { condition, state, hosts, next_host: next } = machine;
  // On a lost host it is not down before that host is proven off.
  if (next && hosts.length) return { mark: 'wait', word: `may still run, will start on ${next}`, mayRun: true };
  if (next) return { mark: 'wait', word: `down, will start on ${next}` };
  if (state === 'unknown') return { mark: 'unknown', word: 'not known' };
  if (condition === 'busy') return { mark: 'work', word: DOING[state] ?? state };
  if (condition === 'idle') return { mark: 'off', word: 'stopped' };
  if (condition !== 'wrong')
    return {
      mark: markOf(condition),
      word: condition === 'warn' ? (machine.state === 'running' ? 'runs, look at it' : machine.state) : '',
    };
  if (hosts.length === 0 && isAtWork) return { mark: 'wait', word: 'down' };
  if (hosts.length === 0) return { mark: 'bad', word: 'down, will not start' };
  if (hosts.every((host) => lost.has(host)))
    return { mark: 'bad', word: 'may still run, will not start elsewhere', mayRun: true };
  return { mark: 'bad', word: state === 'running' ? 'failed' : state };
}

/** Whether a VM that should run is down or on a lost host. A host without quorum cannot know. */
export function isDown({ mark }: Shown): boolean {
  return mark === 'bad' || mark === 'wait';
}

/** Returns the state of a host. */
export function hostState(host: Pick<Host, 'state' | 'condition'>): Shown {
  const word = host.state === 'unclean' ? 'lost, not proven off' : host.state;
  return { mark: markOf(host.condition), word };
}
