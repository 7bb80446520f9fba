/** Requests about snapshots and backups. */
import { request } from '../http';
import type { Schemas } from '../model/types';

const name = encodeURIComponent;

export const backupOverview = () => request<Schemas['BackupOverview']>('GET', '/api/v1/backups');

export const snapshotsOf = (vm: string) => request<Schemas['SnapshotList']>('GET', `/api/v2/vms/${name(vm)}/snapshots`);

/** Reads the target's repository, which can take half a minute. Without a VM, lists all its backups. */
export async function backupsIn(target: string, vm: string) {
  const path = `/api/v2/backup-targets/${name(target)}/backups${vm && `?vm=${name(vm)}`}`;
  return (await request<Schemas['BackupList']>('GET', path)).backups;
}

export const backupDetails = (target: string, id: string) =>
  request<Schemas['BackupDetails']>('GET', `/api/v2/backup-targets/${name(target)}/backups/${name(id)}`);

/** Reads the cluster's configuration out of a backup. Its secrets are masked. */
export function savedConfiguration(target: string, id: string, part: 'all' | 'site' | 'rules') {
  const query = `backup=${name(id)}${part === 'all' ? '' : `&only=${part}`}`;
  return request<Schemas['SavedConfiguration']>('GET', `/api/v2/backup-targets/${name(target)}/configuration?${query}`);
}

/** A request that changes something, or with `isDryRun` only returns its preview. */
export type Change = (isDryRun: boolean) => Promise<Schemas['ChangeResult'] | Schemas['BackupsResult']>;

function change(method: 'PUT' | 'POST' | 'DELETE', path: string, body?: unknown, headers = {}): Change {
  const start = `/api/v2/${path}${path.includes('?') ? '&' : '?'}`;
  return (isDryRun) => request(method, `${start}dry_run=${isDryRun}`, body, headers);
}

/** Keeps an edit from overwriting another user's, and an addition from becoming an edit. */
const unchanged = (etag: string | undefined) => (etag ? { 'if-match': etag } : { 'if-none-match': '*' });

export const changes = {
  putTarget: (target: string, options: Schemas['BackupTargetOptions'], etag: string | undefined) =>
    change('PUT', `backup-targets/${name(target)}`, options, unchanged(etag)),
  removeTarget: (target: string) => change('DELETE', `backup-targets/${name(target)}`),
  putSchedule: (schedule: string, options: Schemas['BackupScheduleOptions'], etag: string | undefined) =>
    change('PUT', `backup-schedules/${name(schedule)}`, options, unchanged(etag)),
  removeSchedule: (schedule: string) => change('DELETE', `backup-schedules/${name(schedule)}`),
  run: (spec: Schemas['BackupRun']) => change('POST', 'backups', spec),
  verify: (target: string, readsData: boolean) =>
    change('POST', `backup-targets/${name(target)}/verify`, { read_data: readsData }),
  prune: (target: string) => change('POST', `backup-targets/${name(target)}/prune`, {}),
  restoreAll: (target: string, options: Schemas['RestoreAll'], restrict: boolean) =>
    change('POST', `backup-targets/${name(target)}/restore-all?restrict=${restrict}`, options),
  test: (spec: Schemas['TestRestoreOptions']) => change('POST', 'test-restores', spec),
};
