/** The CPU usage of a VM in the last hour: one value per minute, the newest last. */
import { duration } from './format';

export type Minutes = readonly (number | null)[];

/** Number of minutes that are kept. */
export const MINUTES = 60;

/** A minute has passed. What is not named any more is gone. */
export function passMinute(hour: Record<string, Minutes>, now: Record<string, number | null>): Record<string, Minutes> {
  const next = Object.entries(now).map(([name, percent]) => [name, [...(hour[name] ?? []), percent].slice(-MINUTES)]);
  return Object.fromEntries(next) as Record<string, Minutes>;
}

/** The path of a curve in a box, the present at its right edge. Where nothing is known, it has a gap. */
export function path(minutes: Minutes, width: number, height: number): string {
  const step = width / (MINUTES - 1);
  const points = minutes.map((percent, at) => {
    if (percent === null) return '';
    const x = width - (minutes.length - 1 - at) * step;
    const isFirst = at === 0 || minutes[at - 1] === null;
    return `${isFirst ? 'M' : 'L'}${x.toFixed(1)} ${(height - 1 - (percent / 100) * (height - 2)).toFixed(1)}`;
  });
  return points.join('');
}

/** The same for who does not see it. */
export function inWords(minutes: Minutes): string {
  const known = minutes.filter((percent) => percent !== null);
  if (known.length < 2) return '';
  const [least, most] = [Math.min(...known), Math.max(...known)];
  const mean = Math.round(known.reduce((sum, percent) => sum + percent, 0) / known.length);
  const time = minutes.length >= MINUTES ? 'hour' : duration(minutes.length * 60);
  const range = least === most ? `${least} %` : `${least} to ${most} %, ${mean} % on average`;
  return `CPU in the last ${time}: ${range}`;
}
