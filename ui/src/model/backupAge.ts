/** The age of a VM's last good backup. The Overview needs only this part of the backups. */
import { age } from './format';
import type { Status } from './task';
import type { Machine } from './types';

export const ago = (ms: number | null | undefined, nowMs: number) => (ms == null ? 'None' : `${age(ms, nowMs)} ago`);

export function backupAge({ backup }: Pick<Machine, 'backup'>, nowMs: number): Status {
  const text = ago(backup?.last_good_ms, nowMs);
  if (backup?.has_failed) return { tone: 'bad', text: `${text}, failed` };
  if (backup?.is_overdue) return { tone: 'warning', text: `${text}, overdue` };
  return { tone: backup?.last_good_ms == null ? 'neutral' : 'good', text };
}
