import { expect, test } from 'vitest';

import { backupAge } from './backupAge';
import {
  intervals,
  keepText,
  restoreAllErrors,
  restoreAllForm,
  restoreAllOptions,
  scheduleErrors,
  scheduleForm,
  scheduleOptions,
  targetErrors,
  targetForm,
  targetOptions,
} from './backupForms';
import {
  lacking,
  newestOfEach,
  restoreForm,
  restoreOf,
  selectionText,
  summaryOf,
  usualTarget,
  type Backup,
  type Job,
  type Overview,
  type Schedule,
  type Target,
} from './backups';
import { snapshotName, snapshotState } from './snapshots';
import type { Machine } from './types';

const DAY = 86_400_000;
const NOW = 100 * DAY;

const job = (vm: string, rest: Partial<Job>): Job => ({
  kind: 'vm',
  vm,
  target: 'nas',
  schedules: [],
  is_overdue: false,
  ...rest,
});
const nightly: Schedule = {
  name: 'nightly',
  etag: '"a"',
  target: 'nas',
  all: false,
  vms: ['db'],
  tags: ['shop'],
  exclude: ['cache'],
  at: 'sat,sun 02:00',
  time_zone: 'UTC',
  keep: 'last=3,hourly=2,daily=7',
  limit_bytes_per_second: 1_000_000,
  verify_every_seconds: null,
  test_restore_every_seconds: 3600,
  enabled: true,
  selected: ['db', 'web', 'new', 'late'],
};
const targets = [{ name: 'cloud', repository: 's3:https://s3.invalid/bucket' }, { name: 'nas' }] as Target[];
const overview: Overview = {
  may_change: true,
  targets,
  schedules: [nightly, { ...nightly, name: 'off', enabled: false, selected: ['old'] }],
  jobs: [
    job('web', { last_good_ms: NOW - 9 * DAY }),
    job('db', { last_good_ms: NOW - DAY, target: 'cloud' }),
    job('db', { last_good_ms: NOW - 2 * DAY, failure: 'the target is full' }),
    job('late', { last_good_ms: NOW - 3 * DAY, is_overdue: true }),
    job('manual', { last_good_ms: NOW - DAY }),
    job('old', { last_good_ms: NOW - 8 * DAY }),
    job('none', { kind: 'test-restore', last_good_ms: NOW }),
  ],
};

test('VMs without a recent backup are listed by urgency, and a schedule decides what is recent', () => {
  const lacks = lacking(['web', 'new', 'none', 'old', 'manual', 'late', 'db'], overview, NOW);
  expect(lacks.map(({ vm, state }) => `${vm}: ${state.text}`)).toEqual([
    'db: Failed',
    'late: Overdue',
    'none: No schedule',
    'old: No schedule',
    'new: Not run yet',
  ]);
  expect(lacks[0]).toMatchObject({ lastGoodMs: NOW - DAY, cause: 'the target is full', schedules: ['nightly'] });
  expect(summaryOf(overview, lacks, 7)).toEqual({ tone: 'bad', text: '5 of 7 VMs without a recent backup' });
});

test('the page is not green while a job fails or there is no target', () => {
  const jobs = [job('', { kind: 'verify', failure: 'damaged' })];
  expect(summaryOf({ ...overview, jobs }, [], 1)).toEqual({ tone: 'bad', text: 'Verification failed' });
  expect(summaryOf({ ...overview, targets: [] }, [], 0).tone).toBe('warning');
  expect(summaryOf({ ...overview, jobs: [] }, [], 1).tone).toBe('good');
});

test('the age of a backup names a failure in words', () => {
  const backup = { last_good_ms: NOW - 2 * DAY, is_overdue: true, has_failed: false };
  expect(backupAge({}, NOW)).toEqual({ tone: 'neutral', text: 'None' });
  expect(backupAge({ backup }, NOW)).toEqual({ tone: 'warning', text: '2 d ago, overdue' });
  expect(backupAge({ backup: { ...backup, has_failed: true } }, NOW).text).toBe('2 d ago, failed');
});

test('the list of a VM opens at the target with its newest backup', () => {
  expect(['web', 'db', 'none'].map((vm) => usualTarget(overview, vm))).toEqual(['nas', 'cloud', 'cloud']);
  const all = [
    { id: '4', vm: 'web' },
    { id: '3', vm: null },
    { id: '2', vm: 'db' },
    { id: '1', vm: 'web' },
  ] as Backup[];
  expect(newestOfEach(all).map(({ id }) => id)).toEqual(['3', '2', '4']);
});

test('a restore is beside the VM by default, and the options of one mode do not reach the other', () => {
  const machines = { web: {}, 'web-restored': {} } as unknown as Record<string, Machine>;
  expect(restoreForm('lost', machines).name).toBe('lost');
  const form = {
    ...restoreForm('web', machines),
    starts: true,
    deletesReplaced: true,
    bridges: { br0: 'br0', dmz: 'br1' },
  };
  const common = {
    vm: 'web',
    target: 'nas',
    backup: 'ab',
    pool: null,
    trust_definition: false,
    gone_cluster: null,
    bridges: { dmz: 'br1' },
  };
  expect(restoreOf('nas', 'web', 'ab', form)).toEqual({
    change: 'restore',
    restore: { ...common, name: 'web-restored2', in_place: false, delete_replaced: false, start: true },
  });
  expect(restoreOf('nas', 'web', 'ab', { ...form, mode: 'in-place' })).toMatchObject({
    restore: { name: null, in_place: true, delete_replaced: true, start: false },
  });
});

test('a new target needs a password that is kept elsewhere, and an edit sends no secret that was not typed', () => {
  const form = { ...targetForm(undefined), name: 'nas', password: 'x' };
  expect(Object.keys(targetErrors(form, undefined, ['nas']))).toEqual(['name', 'repository', 'kept']);
  const variables = { AWS_ACCESS_KEY_ID: 'id', user: 'ann', password: 'a@b' };
  for (const address of ['https://s3.invalid/b', ' s3:https://s3.invalid/b']) {
    const options = targetOptions({ ...form, kind: 's3', address, variables }, undefined);
    expect([options.repository, options.environment]).toEqual(['s3:https://s3.invalid/b', { AWS_ACCESS_KEY_ID: 'id' }]);
  }
  const rest = targetOptions({ ...form, kind: 'rest', address: 'https://nas.invalid/', variables }, undefined);
  expect([rest.repository, rest.environment]).toEqual(['rest:https://ann:a%40b@nas.invalid/', {}]);
  const edit = targetForm(targets[0]);
  expect([edit.kind, targetErrors(edit, targets[0], ['cloud'])]).toEqual(['s3', {}]);
  const { repository, password, environment } = targetOptions(edit, targets[0]);
  expect([repository, password, environment]).toEqual([null, null, {}]);
});

test('an untouched form of a schedule changes nothing', () => {
  const form = scheduleForm(nightly, 'cloud', 'Europe/Berlin');
  expect({ ...nightly, verify_every_seconds: 0 }).toMatchObject(scheduleOptions(form));
  expect(intervals(form.testEvery)[3600]).toBe('Every 1 h');
  expect([selectionText(nightly), keepText(nightly.keep)]).toEqual([
    'db and tag shop, except cache',
    'last 3, 2 hourly, 7 daily',
  ]);
  expect(scheduleErrors(form, nightly, ['nightly'])).toEqual({});
  const wrong = { ...form, vms: [], tags: [], keep: { last: '0' }, limit: 'fast' };
  expect(Object.keys(scheduleErrors(wrong, nightly, []))).toEqual(['vms', 'keep', 'limit']);
});

test('a restore of all VMs starts and trusts nothing by default, and takes only whole pairs', () => {
  const form = restoreAllForm();
  expect(restoreAllErrors(form)).toEqual({});
  expect(['', 'old-1'].map((cluster) => restoreAllOptions({ ...form, cluster }).cluster)).toEqual([null, 'old-1']);
  expect(restoreAllOptions(form)).toMatchObject({ pool: null, start: false, trust_definition: false });
  const { pools, bridges } = restoreAllOptions({ ...form, pools: ' san = nas, /srv/vms/=nas,', bridges: 'br0=lan' });
  expect([pools, bridges]).toEqual([{ san: 'nas', '/srv/vms': 'nas' }, { br0: 'lan' }]);
  for (const wrong of ['san', 'san=', '=nas', 'a=b c=d'])
    expect(Object.keys(restoreAllErrors({ ...form, pools: wrong, bridges: wrong }))).toEqual(['pools', 'bridges']);
});

test('a snapshot gets a free name, and only a frozen one counts as consistent', () => {
  const noon = new Date(2027, 0, 2, 12).getTime();
  expect(snapshotName(noon, ['snap-2027-01-02'])).toBe('snap-2027-01-02-2');
  expect(snapshotState({ state: 'complete', is_quiesced: false }).text).toBe('As after a power cut');
  expect(snapshotState({ state: 'damaged', is_quiesced: true }).tone).toBe('bad');
});
