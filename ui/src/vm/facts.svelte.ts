/** Loads the facts of a VM that the live view lacks, and keeps them current. */
import { SvelteMap } from 'svelte/reactivity';

import { diskSizes, guestOf, vmDetails, type VmDetails } from '../api/vm';
import { asked } from '../asked.svelte';
import { cluster } from '../cluster.svelte';
import type { Machine, View } from '../model/types';
import { awaitsRestart, type Resize } from '../model/vm';
import { tasks } from '../tasks.svelte';

const REFRESH_MS = 15_000;
const ACTIVE = ['running', 'migrating', 'paused'];

/** The version of the configuration, without the part that counts changes of the status. */
export const configurationVersion = (view: View) => view.about.version.split('.', 2).join('.');

/** The last change made in this tab that needs a restart, by VM. */
export const resizes = new SvelteMap<string, Resize>();

export function vmFacts(name: () => string, view: () => View, vm: () => Machine) {
  let round = $state(0);
  $effect(() => {
    const timer = setInterval(() => {
      if (!document.hidden && !cluster.isCutOff && vm().state !== 'migrating') round += 1;
    }, REFRESH_MS);
    return () => clearInterval(timer);
  });
  const request = asked(
    () => [configurationVersion(view()), vm().state, vm().hosts, view().problems.length, round],
    () => vmDetails(name()),
  );
  /** The last answer outlasts a failed refresh, so that an open editor keeps its input. */
  let details = $state<VmDetails>();
  $effect(() => {
    if (request.value) details = request.value;
  });
  const guest = asked(
    () => (details?.hypervisor === 'kvm' && ACTIVE.includes(vm().state) ? [vm().hosts, round] : null),
    () => guestOf(name()),
  );
  const sizes = asked(
    () => (details?.disks.length ? [configurationVersion(view()), details.disks] : null),
    () => diskSizes(name()),
  );
  const isAwaiting = $derived.by(() => {
    const resize = resizes.get(name());
    return !!resize && awaitsRestart(resize, tasks.get(resize.task)?.state, vm(), cluster.now);
  });
  const shown = $derived(
    details && isAwaiting && !details.pending_restart
      ? { ...details, pending_restart: 'get its new hardware' }
      : details,
  );
  return {
    request,
    guest,
    sizes,
    get details() {
      return shown;
    },
  };
}

export type VmFacts = ReturnType<typeof vmFacts>;
