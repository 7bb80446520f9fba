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
  field('interleave', 'boolean', 'Dependent resources wait only for the instance on their own host.', 'false'),
  field('ordered', 'boolean', 'The instances start one after the other.', 'false'),
  field('promotable', 'boolean', 'Some instances are promoted, such as the primary of DRBD.', 'false'),
  field('globally-unique', 'boolean', 'Each instance has its own function, and gets its number.', 'false'),
  field('clone-max', 'integer', 'The number of instances.', 'one for each host'),
  field('clone-node-max', 'integer', 'The number of instances on one host.', '1'),
  field('clone-min', 'integer', 'The number of instances that must run before later resources start.', '0'),
  field('promoted-max', 'integer', 'The number of promoted instances.', '1'),
  field('promoted-node-max', 'integer', 'The number of promoted instances on one host.', '1'),
  field('notify', 'boolean', 'The instances are notified before and after another starts or stops.', 'false'),
];

export const OF_OPERATIONS = [
  field('timeout', 'time', 'An operation that takes longer has failed.', '20s'),
  field('on-fail', 'select', 'The reaction to a failure.', undefined, [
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
  field(
    'location',
    'string',
    'The physical location, such as the rack. It is shown when someone must check that the host is off.',
  ),
];

export const SIZES = [
  field('hv_memory', 'integer', 'Memory for VMs, in MiB.'),
  field('cpu', 'integer', 'Virtual CPUs.'),
];
