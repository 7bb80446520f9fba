/** Options that the server does not describe. */
import type { Field } from '../model/types';

export function field(name: string, kind = 'string', about = '', standard?: string, choices: string[] = []): Field {
  return {
    name,
    kind,
    about,
    default: standard ?? null,
    choices,
    help: '',
    is_required: false,
    is_secret: false,
    is_deprecated: false,
    is_internal: false,
  };
}

export const OF_CLONES = [
  field('interleave', 'boolean', 'What depends on it waits only for the instance on its own host.', 'false'),
  field('ordered', 'boolean', 'The instances start one after the other.', 'false'),
  field('promotable', 'boolean', 'Some instances are promoted, such as the primary of DRBD.', 'false'),
  field('globally-unique', 'boolean', 'Each instance does something else, and receives its number.', 'false'),
  field('clone-max', 'integer', 'How many instances run.', 'one for each host'),
  field('clone-node-max', 'integer', 'How many instances one host runs.', '1'),
  field('clone-min', 'integer', 'So many instances must run before what is ordered after it starts.', '0'),
  field('promoted-max', 'integer', 'How many instances are promoted.', '1'),
  field('promoted-node-max', 'integer', 'How many of them one host runs.', '1'),
  field('notify', 'boolean', 'The instances are notified before and after another starts or stops.', 'false'),
];

export const OF_OPERATIONS = [
  field('timeout', 'time', 'An operation that takes longer has failed.', '20s'),
  field('on-fail', 'select', 'What follows a failure.', undefined, [
    'restart',
    'block',
    'stop',
    'ignore',
    'standby',
    'fence',
    'demote',
  ]),
  field('record-pending', 'boolean', 'The status shows operations while they run.', 'true'),
];

export const OF_HOSTS = [
  field('location', 'string', 'Where it stands. The console shows this when somebody has to go and look.'),
];

export const SIZES = [
  field('hv_memory', 'integer', 'Memory for virtual machines, in MiB.'),
  field('cpu', 'integer', 'Virtual CPUs.'),
];
