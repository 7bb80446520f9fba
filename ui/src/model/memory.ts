/** A host's memory, with the same meaning on all pages. All figures are in MiB. */
import { memory } from './format';
import type { Host, View } from './types';

export interface HostMemory {
  /** The physical memory. Null if the host has not reported it. */
  totalMib: number | null;
  /** The part that is kept for the host itself, and is not offered to VMs. */
  systemMib: number;
  /** The configured memory of the host's VMs. */
  allocatedMib: number;
  /** The part of the free memory that the VMs of another host would take after its failure. */
  reservedMib: number;
  /** The memory that is offered to VMs and not allocated. Negative if the host is overcommitted. */
  freeMib: number | null;
  /** The memory in use, as the host's kernel measures it. */
  usedMib: number | null;
}

export function memoryOf(host: Host | undefined, allocatedMib: number, reservedMib = 0): HostMemory {
  const totalMib = host?.memory_mib ?? null;
  const offered = host?.capacity_mib ?? totalMib;
  return {
    totalMib,
    systemMib: totalMib === null || offered === null ? 0 : Math.max(0, totalMib - offered),
    allocatedMib,
    reservedMib,
    freeMib: offered === null ? null : offered - allocatedMib,
    usedMib: totalMib === null || host?.available_mib == null ? null : totalMib - host.available_mib,
  };
}

/** A VM in a live migration counts on both of its hosts. */
export function hostMemory(view: View, host: string, reservedMib = 0): HostMemory {
  const own = Object.values(view.machines).filter((vm) => vm.hosts.includes(host));
  const allocatedMib = own.reduce((sum, vm) => sum + (vm.memory_mib ?? 0), 0);
  return memoryOf(view.hosts[host], allocatedMib, reservedMib);
}

/** Says how much more fits on a host without taking from the reserve for a failover. */
export function roomText(freeMib: number, reservedMib: number): string {
  if (freeMib < 0) return `${memory(-freeMib)} overcommitted`;
  if (reservedMib === 0) return `${memory(freeMib)} free`;
  return freeMib > reservedMib ? `${memory(freeMib - reservedMib)} more fits` : 'No more fits';
}

/** The share of the offered memory from which a bar is amber. */
const HIGH_SHARE = 0.85;

/** Whether a host is nearly full, or would be overcommitted after a failover. */
export function isTight({ allocatedMib, reservedMib, freeMib }: HostMemory): boolean {
  return freeMib !== null && (allocatedMib > HIGH_SHARE * (allocatedMib + freeMib) || reservedMib > freeMib);
}
