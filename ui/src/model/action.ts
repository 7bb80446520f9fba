/** The actions that open a dialog with a preview. */
import { names } from './format';
import { words } from './tray';
import type { Proposal } from './types';

export type PowerAction = 'start' | 'shutdown' | 'reboot' | 'force-off' | 'reset' | 'pause' | 'resume';

export type Action = (
  | {
      kind: 'proposals';
      title: string;
      verb: string;
      proposals: Proposal[];
      /** The version of the configuration that the proposals are based on. By default, the current one. */
      since?: string;
      /** The `seen` of a preview that the user has confirmed elsewhere. The action runs at once if its preview is the same. */
      confirmed?: string | undefined;
    }
  | { kind: 'power'; vm: string; action: PowerAction }
  | { kind: 'migrate'; vms: string[]; host?: string; until?: string }
  | {
      kind: 'custom';
      title: string;
      verb: string;
      isDangerous?: boolean;
      /** A name that the user must type to confirm. */
      typed?: string;
      preview(): Promise<string[]>;
      run(): Promise<{ task?: string; tasks?: string[]; message?: string }>;
    }
) & {
  /** Called when the server has accepted the action, or it was added to the batch. */
  onaccepted?: () => void;
};

export const POWER_VERBS: Record<PowerAction, string> = {
  start: 'Start',
  shutdown: 'Shut down',
  reboot: 'Reboot',
  'force-off': 'Force off',
  reset: 'Reset',
  pause: 'Pause',
  resume: 'Resume',
};

const KEEPS_HARDWARE = 'Hardware changes that need a restart do not take effect. For those, use Restart instead.';

const POWER_NOTES: Record<PowerAction, (vm: string) => string> = {
  start: (vm) => `Starts ${vm}, and keeps it running.`,
  shutdown: (vm) =>
    `Asks the guest system of ${vm} to shut down, and forces it off after its stop timeout. ${vm} stays off until you start it.`,
  reboot: (vm) =>
    `Asks the guest system of ${vm} to reboot. ${vm} stays on its host, and is unavailable while it boots.`,
  'force-off': (vm) => `Cuts the power of ${vm} at once. Unsaved data is lost. ${vm} stays off until you start it.`,
  reset: (vm) => `Boots ${vm} again at once, without a shutdown. Unsaved data is lost.`,
  pause: (vm) => `Freezes ${vm}. It keeps its memory, and does not respond until you resume it.`,
  resume: (vm) => `Lets ${vm} continue where it was paused.`,
};

/** The content of an action's dialog. */
export interface Form {
  title: string;
  verb: string;
  isDangerous: boolean;
  notes: string[];
  /** The changes to preview. A migration adds them once its host is chosen. */
  proposals: Proposal[];
  /** The action of the API's power route, if that runs instead of the proposals. */
  power?: PowerAction;
}

function notesOf(proposal: Proposal): string[] {
  if (proposal.change === 'standby')
    return [`Moves all VMs off ${proposal.host}. It stays in standby, and runs nothing until you bring it online.`];
  if (proposal.change !== 'maintenance') return [];
  const { host } = proposal;
  return [
    `The VMs stay on ${host}, and are not monitored or restarted until you resume HA. To empty ${host}, use Evacuate instead.`,
  ];
}

export function formOf(action: Action): Form {
  const plain = { isDangerous: false, notes: [], proposals: [] };
  if (action.kind === 'custom')
    return { ...plain, title: action.title, verb: action.verb, isDangerous: !!action.isDangerous };
  if (action.kind === 'migrate') {
    const title = `Migrate ${action.vms.length > 3 ? `${action.vms.length} VMs` : names(action.vms)}`;
    return { ...plain, title, verb: 'Migrate' };
  }
  if (action.kind === 'proposals') {
    const { title, verb, proposals } = action;
    return { ...plain, title, verb, proposals, notes: proposals.flatMap(notesOf) };
  }
  const { vm, action: power } = action;
  const form = {
    ...plain,
    title: `${POWER_VERBS[power]} ${vm}`,
    verb: POWER_VERBS[power],
    notes: [POWER_NOTES[power](vm), ...(power === 'reboot' || power === 'reset' ? [KEEPS_HARDWARE] : [])],
  };
  if (power === 'start') return { ...form, proposals: [{ change: 'start', resource: vm }] };
  if (power === 'shutdown') return { ...form, proposals: [{ change: 'stop', resource: vm }] };
  // A forced stop also stops what depends on the VM, which the preview of a stop shows.
  const proposals: Proposal[] = power === 'force-off' ? [{ change: 'stop', resource: vm }] : [];
  return { ...form, power, proposals, isDangerous: power === 'force-off' || power === 'reset' };
}

const VERBS: Partial<Record<Proposal['change'], string>> = {
  move: 'Migrate',
  start: 'Start',
  stop: 'Stop',
  restart: 'Restart',
  standby: 'Evacuate',
  online: 'Bring online',
  maintenance: 'Pause HA',
  maintain: 'Pause HA',
  'end-maintenance': 'Resume HA',
  remove: 'Remove',
  undo: 'Undo',
};

/** Returns the action for a single change. */
export function actionFor(proposal: Proposal): Action {
  return { kind: 'proposals', title: words(proposal), verb: VERBS[proposal.change] ?? 'Apply', proposals: [proposal] };
}
