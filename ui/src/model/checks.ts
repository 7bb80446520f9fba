/** The texts and the scale of the Checks page. */
import { names } from './format';
import { stranding } from './overview';
import type { Schemas } from './types';

const STEPS_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600];
const TICKS_MAXIMUM = 4;

/** Returns round marks in seconds, from 0 up to at least this duration. */
export function ticks(longestMs: number): number[] {
  const seconds = Math.max(1, longestMs / 1000);
  const step = STEPS_SECONDS.find((one) => one * TICKS_MAXIMUM >= seconds) ?? Math.ceil(seconds / TICKS_MAXIMUM);
  return Array.from({ length: Math.ceil(seconds / step) + 1 }, (_, at) => at * step);
}

type Capacity = Pick<Schemas['CapacityView'], 'hosts_lost' | 'shortfalls'> & { findings: readonly unknown[] };

/** Says whether all VMs have a place after the loss of hosts. */
export function capacitySentence({ hosts_lost: lost, shortfalls, findings }: Capacity): string {
  const [first] = shortfalls;
  const failure = lost === 1 ? 'one host' : `${lost} hosts`;
  if (!first)
    return findings.length
      ? `Recovery from the failure of ${failure} is not certain. See the findings.`
      : `All VMs fit after the failure of ${failure}.`;
  const single = shortfalls.filter((one) => one.lost.length === 1 && one.stranded.length);
  if (single.length) {
    const stranded = [...new Set(single.flatMap((one) => one.stranded))];
    return `${stranding(
      single.flatMap((one) => one.lost),
      stranded,
    )}.`;
  }
  const cause = first.lost.length ? `If ${names(first.lost)} ${first.lost.length > 1 ? 'fail' : 'fails'}` : 'Even now';
  if (first.stranded.length) return `${cause}, ${names(first.stranded, 3)} cannot run.`;
  return `${cause}, ${names(first.overloaded, 3)} ${first.overloaded.length > 1 ? 'are' : 'is'} overcommitted.`;
}
