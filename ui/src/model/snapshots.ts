/** Snapshots in words. */
import type { Status } from './task';
import type { Schemas } from './types';

export type Snapshot = Schemas['Snapshot'];

export function snapshotState({ state, is_quiesced: isQuiesced }: Pick<Snapshot, 'state' | 'is_quiesced'>): Status {
  if (state === 'complete') return { tone: 'good', text: isQuiesced ? 'Consistent' : 'As after a power cut' };
  if (state === 'damaged') return { tone: 'bad', text: 'Damaged' };
  return { tone: 'busy', text: state === 'deleting' ? 'Being deleted' : 'Being created' };
}

/** Proposes a name from the reader's date, which no snapshot has yet. */
export function snapshotName(nowMs: number, taken: readonly string[]): string {
  const day = `snap-${new Date(nowMs).toLocaleDateString('sv-SE')}`;
  let name = day;
  for (let number = 2; taken.includes(name); number++) name = `${day}-${number}`;
  return name;
}
