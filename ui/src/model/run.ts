/**
 * Follows an accepted action to its outcome. Acceptance only means that the configuration has changed, so the outcome is read from
 * the action's tasks, and from whether the cluster reaches the state that the preview promised.
 */
import { names } from './format';
import { configured } from './resources';
import type { Tone } from './tone';
import { older } from './tray';
import type { Condition, Line, Proposal, TaskView, View } from './types';

/** Time for which nothing must change before a step counts as failed, or as done while the cluster is still busy with other work. */
export const STABLE_MS = 5_000;

export interface Step {
  subject: string;
  text: string;
  isDone: boolean;
}

export interface Run {
  id: number;
  title: string;
  beganMs: number;
  tasks: string[];
  /** The consequences of the preview, and the hosts that are put into standby. */
  lines: Line[];
  emptied: string[];
  /** The version of the configuration that the action has produced. */
  version: string | null;
  /** The server's message about an action without a task, and its error about a part that has failed. */
  message: string | null;
  error: string | null;
  undo: Proposal[];
  /** A state of tasks: `running`, `halted`, `succeeded`, `failed` or `cancelled`. */
  state: string;
  steps: Step[];
  /** The last observation, and since when it has been unchanged. */
  observed: string;
  stableSinceMs: number;
}

export function begun(id: number, title: string, nowMs: number, accepted: Partial<Run>): Run {
  const empty = { tasks: [], lines: [], emptied: [], version: null, message: null, error: null, undo: [], steps: [] };
  return { ...empty, id, title, beganMs: nowMs, state: 'running', observed: '', stableSinceMs: nowMs, ...accepted };
}

export const isOpen = (run: Run) => run.state === 'running' || run.state === 'halted';

/** A task that is open or was cancelled is taken back by its cancel. */
export const canUndo = (run: Run) =>
  run.undo.length > 0 && (run.tasks.length === 0 || run.state === 'succeeded' || run.state === 'failed');

export function stepTone(run: Run, step: Step): Tone {
  if (step.isDone) return 'good';
  return isOpen(run) ? 'busy' : run.state === 'failed' ? 'bad' : 'neutral';
}

type Placed = { condition: Condition; state: string; hosts: string[]; reason?: string };

/** Returns a VM or resource. Instances of a clone change their numbers, so they count together. */
function placed(view: View, subject: string): Placed[] {
  const vm = view.machines[subject];
  if (vm) return [vm];
  const name = configured(subject);
  return Object.entries(view.resources).flatMap(([id, one]) => (configured(id) === name ? [one] : []));
}

function present(one: Placed | undefined): string {
  if (!one) return 'is not visible yet';
  const where = one.hosts.length ? ` ${one.state === 'migrating' ? 'from' : 'on'} ${names(one.hosts)}` : '';
  const state = one.state === 'failed' ? 'has failed' : `is ${one.state.toLowerCase()}`;
  return `${state}${where}${one.condition === 'wrong' && one.reason ? ` (${one.reason})` : ''}`;
}

function stepOf(view: View, { kind, subject, from, to }: Line): Step[] {
  const isStop = kind === 'stops' || kind === 'nowhere';
  if (!isStop && !['starts', 'restarts', 'moves-live'].includes(kind)) return [];
  const all = placed(view, subject);
  if (isStop) {
    const left = from?.split(', ');
    const stays = all.find((one) => one.state === 'unknown' || one.hosts.some((host) => left?.includes(host) ?? true));
    return [{ subject, text: stays ? present(stays) : `has stopped${from ? ` on ${from}` : ''}`, isDone: !stays }];
  }
  const target = to ?? from;
  // A start is done on any host. A move is done only on its target.
  const isThere = (one: Placed) => (kind === 'starts' || !target ? one.hosts.length > 0 : one.hosts.includes(target));
  const runs = all.find((one) => isThere(one) && one.state !== 'unknown' && !['busy', 'wrong'].includes(one.condition));
  return [{ subject, text: runs ? `is running on ${names(runs.hosts)}` : present(all[0]), isDone: !!runs }];
}

function emptiness(view: View, host: string): Step {
  const primitives = Object.entries(view.resources).filter(([, one]) => one.kind === 'primitive');
  const left = [...Object.entries(view.machines), ...primitives].filter(([, one]) => one.hosts.includes(host));
  if (left.length) return { subject: host, text: `still runs ${names(left.map(([name]) => name))}`, isDone: false };
  // A lost host may run more than is known.
  const isLost = ['unclean', 'daemon lost'].includes(view.hosts[host]?.state ?? '');
  return { subject: host, text: isLost ? 'is not responding' : 'is empty', isDone: !isLost };
}

/** Returns the state that the tasks decide. Null if all of them have succeeded. */
function ofTasks(tasks: readonly (TaskView | undefined)[]): string | null {
  if (tasks.some((task) => task?.state === 'halted')) return 'halted';
  if (tasks.some((task) => !task?.is_ended)) return 'running';
  return ['failed', 'cancelled'].find((state) => tasks.some((task) => task?.state === state)) ?? null;
}

/** Returns the run after an observation at `nowMs`. It is the same object if nothing has changed. */
export function advanced(run: Run, view: View, task: (id: string) => TaskView | undefined, nowMs: number): Run {
  if (!isOpen(run)) return run;
  const { version, waiting_for: waitsFor } = view.about;
  const isCurrent = !run.version || older(version, run.version) === run.version;
  const seen = [
    ...run.lines.flatMap((line) => stepOf(view, line)),
    ...run.emptied.map((host) => emptiness(view, host)),
  ];
  const isSettled = isCurrent && !waitsFor;
  // A restart in place looks the same before and after.
  const inPlace = run.lines.filter(({ kind, from, to }) => kind === 'restarts' && (!to || !from || from === to));
  const isEarly = (step: Step) => !isCurrent || (!isSettled && inPlace.some((line) => line.subject === step.subject));
  const steps = seen.map((step) => (step.isDone && isEarly(step) ? { ...step, isDone: false } : step));
  const decided = ofTasks(run.tasks.map(task));
  const observed = JSON.stringify([steps, isSettled, decided]);
  const stableSinceMs = observed === run.observed ? run.stableSinceMs : nowMs;
  const isStable = nowMs - stableSinceMs >= STABLE_MS;
  const isDone = steps.every((step) => step.isDone);
  const isOver = isDone ? steps.length === 0 || isSettled || isStable : isSettled && isStable;
  const state = decided ?? (isOver ? (isDone && !run.error ? 'succeeded' : 'failed') : 'running');
  return observed === run.observed && state === run.state ? run : { ...run, steps, state, observed, stableSinceMs };
}
