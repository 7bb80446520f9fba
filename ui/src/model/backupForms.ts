/** The forms of a backup target, of a schedule, and of a restore of all VMs. */
import type { Schedule, Target } from './backups';
import { given } from './choices';
import { duration } from './format';
import { errorsOf, type Errors } from './fields';
import type { Schemas } from './types';

const MIB = 2 ** 20;
const DAY_SECONDS = 86_400;

export const TARGET_KINDS = {
  folder: { name: 'Folder', about: 'A share that all hosts have mounted' },
  sftp: { name: 'SFTP', about: "A server that accepts the SSH keys of the hosts' root" },
  s3: { name: 'S3', about: 'A bucket at Amazon or a compatible server' },
  rest: { name: 'REST server', about: "restic's own server, which can forbid deletions" },
};
export type TargetKind = keyof typeof TARGET_KINDS;

export const ADDRESSES = { sftp: 'USER@HOST:/PATH', s3: 'https://HOST/BUCKET', rest: 'https://HOST:8000/PATH' };

/** The labels of a log-in. That of S3 becomes variables, and that of a REST server a part of its address. */
export const LOG_INS: Partial<Record<TargetKind, Record<string, string>>> = {
  s3: { AWS_ACCESS_KEY_ID: 'Access key', AWS_SECRET_ACCESS_KEY: 'Secret key' },
  rest: { user: 'Server user', password: 'Server password' },
};

const isWhole = (text: string) => /^\d{1,6}$/.test(text.trim());

function newNameError(name: string, taken: readonly string[]): string {
  if (!/^[a-z][\w.-]*$/i.test(name))
    return 'Begin with a letter, and use ASCII letters, digits, hyphens and underscores.';
  return taken.includes(name) ? `${name} already exists.` : '';
}

export function targetForm(old: Target | undefined) {
  return {
    name: old?.name ?? '',
    kind:
      (['sftp', 's3', 'rest'] as const).find((kind) => old?.repository.startsWith(`${kind}:`)) ??
      ('folder' as TargetKind),
    folder: '',
    address: '',
    /** An empty secret keeps the stored one. */
    password: '',
    variables: {} as Record<string, string>,
    isPasswordKept: false,
    appendOnly: old?.append_only ?? false,
    mountCheck: old?.mount_check ?? true,
    parallel: String(old?.parallel ?? ''),
  };
}

type TargetForm = ReturnType<typeof targetForm>;

export function targetErrors(form: TargetForm, old: Target | undefined, taken: readonly string[]): Errors {
  const isFolder = form.kind === 'folder';
  return errorsOf({
    name: !old && newNameError(form.name.trim(), taken),
    repository:
      !old && !(isFolder ? form.folder : form.address.trim()) && (isFolder ? 'Choose a folder.' : 'Enter an address.'),
    password: !old && !form.password && 'Enter the password of the repository, or generate one for a new repository.',
    kept:
      !!form.password &&
      !form.isPasswordKept &&
      'Without this password, nothing can be restored after the cluster is lost.',
    logIn:
      form.kind === 'rest' &&
      !form.variables['user'] !== !form.variables['password'] &&
      'Enter both the user and the password.',
    parallel:
      !!form.parallel.trim() && !(isWhole(form.parallel) && Number(form.parallel) > 0) && 'Enter a number from 1.',
  });
}

/** A secret that is not typed is not sent, so it stays. */
export function targetOptions(form: TargetForm, old: Target | undefined): Schemas['BackupTargetOptions'] {
  const address = `${form.kind}:${form.address.trim().replace(new RegExp(`^${form.kind}:`), '')}`;
  const place = old?.repository ?? (form.kind === 'folder' ? form.folder : address);
  const { user, password = '' } = form.kind === 'rest' ? form.variables : {};
  const logIn = user && `://${encodeURIComponent(user)}:${encodeURIComponent(password)}@`;
  const variables = Object.entries(form.variables).filter(([name]) => form.kind === 's3' && name in (LOG_INS.s3 ?? {}));
  return {
    repository: logIn ? place.replace('://', logIn) : old ? null : place,
    password: form.password || null,
    environment: Object.fromEntries(variables.filter(([, value]) => value)),
    append_only: form.appendOnly,
    mount_check: form.mountCheck,
    parallel: given(form.parallel) ? Number(form.parallel) : null,
  };
}

/** Returns 192 random bits as hex. */
export function newPassword(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(24)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export const KEEP = {
  last: 'Last',
  hourly: 'Hourly',
  daily: 'Daily',
  weekly: 'Weekly',
  monthly: 'Monthly',
  yearly: 'Yearly',
};

/** Reads a retention such as `last=3,daily=7`. */
function counts(keep: string): Record<string, string> {
  const pairs = keep.split(',').map((part) => part.split('=').map((word) => word.trim()));
  return Object.fromEntries(pairs.flatMap(([name, count]) => (name && count ? [[name, count]] : [])));
}

export const keepText = (keep: string) =>
  Object.entries(counts(keep))
    .map(([name, count]) => (name === 'last' ? `last ${count}` : `${count} ${name}`))
    .join(', ') || keep;

/** Returns the usual intervals by their seconds, with the present one. */
export function intervals(present: string): Record<string, string> {
  const usual = {
    0: 'Never',
    [DAY_SECONDS]: 'Every day',
    [7 * DAY_SECONDS]: 'Every week',
    [30 * DAY_SECONDS]: 'Every 30 days',
  };
  return { [present]: `Every ${duration(Number(present))}`, ...usual };
}

export function scheduleForm(old: Schedule | undefined, target: string, timeZone: string) {
  const limit = old?.limit_bytes_per_second;
  return {
    name: old?.name ?? '',
    target: old?.target ?? target,
    selection: (!old || old.all ? 'all' : 'chosen') as 'all' | 'chosen',
    vms: old?.vms ?? [],
    tags: old?.tags ?? [],
    exclude: old?.exclude ?? [],
    at: old?.at ?? '02:00',
    timeZone: old?.time_zone ?? timeZone,
    keep: counts(old?.keep ?? 'last=3,daily=7,weekly=4,monthly=6'),
    /** In MiB/s. */
    limit: limit ? String(limit / MIB) : '',
    verifyEvery: String(old ? (old.verify_every_seconds ?? 0) : 7 * DAY_SECONDS),
    testEvery: String(old?.test_restore_every_seconds ?? 0),
  };
}

type ScheduleForm = ReturnType<typeof scheduleForm>;

export function scheduleErrors(form: ScheduleForm, old: Schedule | undefined, taken: readonly string[]): Errors {
  const kept = Object.values(form.keep).filter((count) => count.trim());
  return errorsOf({
    name: !old && newNameError(form.name.trim(), taken),
    vms: form.selection === 'chosen' && !form.vms.length && !form.tags.length && 'Choose a VM or a tag.',
    at: !form.at.trim() && 'Enter a time such as 02:00.',
    keep: kept.every(isWhole) ? !kept.some(Number) && 'Keep at least one backup.' : 'Enter whole numbers.',
    limit:
      !!form.limit.trim() &&
      !(Number(form.limit) > 0 && Number(form.limit) < MIB) &&
      'Enter a number of MiB/s, or none.',
  });
}

export function scheduleOptions(form: ScheduleForm): Schemas['BackupScheduleOptions'] {
  const all = form.selection === 'all';
  const keep = Object.entries(form.keep).filter(([, count]) => Number(count) > 0);
  return {
    target: form.target,
    all,
    vms: all ? [] : form.vms,
    tags: all ? [] : form.tags,
    exclude: all || form.tags.length ? form.exclude : [],
    at: form.at.trim(),
    time_zone: form.timeZone.trim(),
    keep: keep.map(([name, count]) => `${name}=${Number(count)}`).join(','),
    limit_bytes_per_second: Math.ceil(Number(form.limit) * MIB),
    verify_every_seconds: Number(form.verifyEvery),
    test_restore_every_seconds: Number(form.testEvery),
  };
}

export const restoreAllForm = () => ({
  cluster: '',
  goneCluster: '',
  /** Empty for the pools that the disks had. */
  pool: '',
  pools: '',
  bridges: '',
  isThin: false,
  starts: false,
  isTrusted: false,
  restrict: false,
});

type RestoreAllForm = ReturnType<typeof restoreAllForm>;

/** Reads pairs such as `san=nas, /srv/vms=nas`. Returns `null` if one is malformed. */
function mapping(text: string): Record<string, string> | null {
  const pairs: [string, string][] = [];
  for (const part of text.split(',').filter((one) => one.trim())) {
    const [old, chosen, ...more] = part.split('=').map((word) => word.trim());
    if (!old || !chosen || more.length) return null;
    pairs.push([old.replace(/\/+$/, ''), chosen]);
  }
  return Object.fromEntries(pairs);
}

export function restoreAllErrors({ pools, bridges }: RestoreAllForm): Errors {
  const hint = 'Write OLD=NEW, with commas between the pairs.';
  return errorsOf({ pools: !mapping(pools) && hint, bridges: !mapping(bridges) && hint });
}

export function restoreAllOptions(form: RestoreAllForm): Schemas['RestoreAll'] {
  return {
    cluster: given(form.cluster),
    gone_cluster: given(form.goneCluster),
    pool: given(form.pool),
    pools: mapping(form.pools),
    bridges: mapping(form.bridges),
    thin: form.isThin,
    start: form.starts,
    trust_definition: form.isTrusted,
  };
}
