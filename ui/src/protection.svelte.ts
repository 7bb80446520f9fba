/** What happens to each VM if its host fails. All pages share one answer, which is renewed when the situation changes. */
import { hostApi } from './api/host';
import { messageOf } from './asked.svelte';
import { desk } from './desk.svelte';
import { ApiError } from './http';
import type { Failover } from './model/host';
import type { Schemas, View } from './model/types';

/** The shortest pause between two requests. After a slow one, the pause is twice its time. */
const PAUSE_MS = 1_000;
const RETRY_MS = 5_000;

class Protection {
  value = $state.raw<Schemas['Protection'] | null>(null);
  error = $state('');
  #byVm = $derived(
    new Map(this.value?.hosts.flatMap(({ host, vms }) => vms.map((vm) => [vm.name, { ...vm, host }] as const))),
  );
  #wanted = '';
  #asked = '';
  #isBusy = false;

  /** Keeps the answer current. Call it in an effect. */
  watch(view: View): void {
    const { version, quorate, waiting_for: waitsFor } = view.about;
    const states = Object.values(view.hosts).map((host) => host.state);
    this.#wanted = [desk.user, version, quorate, !waitsFor, ...states].join();
    queueMicrotask(() => void this.#renew());
  }

  /** Returns the outcome for a VM, with the host that it was calculated for. */
  of(vm: string): (Failover & { host: string }) | undefined {
    return this.#byVm.get(vm);
  }

  async #renew(): Promise<void> {
    if (this.#isBusy || this.#asked === this.#wanted || !desk.user) return;
    this.#isBusy = true;
    this.#asked = this.#wanted;
    const began = performance.now();
    let pauseMs = PAUSE_MS;
    try {
      this.value = await hostApi.protection();
      this.error = '';
    } catch (failed) {
      this.value = null;
      this.error = messageOf(failed);
      if (failed instanceof ApiError && failed.isTemporary) [this.#asked, pauseMs] = ['', RETRY_MS];
    }
    setTimeout(
      () => {
        this.#isBusy = false;
        void this.#renew();
      },
      Math.max(pauseMs, 2 * (performance.now() - began)),
    );
  }
}

export const protection = new Protection();
