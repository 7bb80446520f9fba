/** Sizes as users type them, and the checks of a VM's sizes. The rules are those of the command line. */
import type { Schemas, View } from './types';

const MEMORY_MIB_MINIMUM = 16;
const CPUS_MAXIMUM = 1024;
const MIB_MAXIMUM = 2 ** 32 - 1;
const PRIORITY_MAXIMUM = 1_000_000;

export const NOT_A_SIZE = 'Enter a size such as 512M, 4G or 1.5T.';

/** Parses a size such as `512`, `4G` or `1.5 GiB` into MiB. Units are powers of 1024, and the default is MiB. */
export function parseMib(text: string): number | null {
  const [, number, unit = 'm'] = /^(\d+\.?\d*|\.\d+)\s*(?:([mgt])i?b?)?$/.exec(text.trim().toLowerCase()) ?? [];
  if (!number) return null;
  const mib = Math.ceil(Number(number) * 1024 ** 'mgt'.indexOf(unit));
  return mib <= MIB_MAXIMUM ? mib : null;
}

/** Formats a size without rounding, so that `parseMib` reads it back. */
export function sizeText(mib: number): string {
  return mib > 0 && mib % 1024 === 0 ? `${mib / 1024} GiB` : `${mib} MiB`;
}

/** What the largest host has for VMs. `null` is unknown. */
export interface Limits {
  memoryMib: number | null;
  cpus: number | null;
}

/** Until the hosts are measured, their physical memory is the limit. */
export function limitsOf(view: View | null, supplies: Schemas['Supplies'] | undefined): Limits {
  const physical = Object.values(view?.hosts ?? {}).map((host) => host.memory_mib ?? Infinity);
  const most = supplies && physical.length ? Math.max(...physical) : Infinity;
  return {
    memoryMib: supplies?.most_memory_mib ?? (Number.isFinite(most) ? most : null),
    cpus: supplies?.most_cpus ?? null,
  };
}

/** Each check returns the error for its field, or an empty text. */
export function memoryError(text: string, { memoryMib }: Limits, leastMib = 0): string {
  const mib = parseMib(text);
  if (mib === null) return NOT_A_SIZE;
  if (mib < MEMORY_MIB_MINIMUM) return `${sizeText(mib)} is too little. Add a unit, as in 4G.`;
  if (mib < leastMib) return `The maximum cannot be below the memory, ${sizeText(leastMib)}.`;
  return memoryMib !== null && mib > memoryMib ? `The largest host has ${sizeText(memoryMib)} for VMs.` : '';
}

export function cpusError(text: string, { cpus }: Limits): string {
  const count = /^\d+$/.test(text.trim()) ? Number(text) : 0;
  if (count < 1 || count > CPUS_MAXIMUM) return `Enter a whole number from 1 to ${CPUS_MAXIMUM}.`;
  return cpus !== null && count > cpus ? `The largest host has ${cpus} vCPUs for VMs.` : '';
}

export function priorityError(text: string): string {
  const isValid = /^(-?\d+)?$/.test(text.trim()) && Math.abs(Number(text)) <= PRIORITY_MAXIMUM;
  return isValid ? '' : `Enter a whole number from -${PRIORITY_MAXIMUM} to ${PRIORITY_MAXIMUM}.`;
}

export function diskError(text: string, nowMib = 0): string {
  const mib = parseMib(text);
  if (!mib) return NOT_A_SIZE;
  return mib < nowMib ? `The disk has ${sizeText(nowMib)}, and cannot shrink.` : '';
}

export function nameError(name: string, view: View | null): string {
  if (!/^[a-z][\w.-]{0,63}$/i.test(name))
    return 'Begin with a letter, and use at most 64 ASCII letters, digits, hyphens, underscores and dots.';
  const isTaken = [view?.machines, view?.resources].some((all) => all && Object.hasOwn(all, name));
  return isTaken ? `${name} already exists.` : '';
}
