/** Work that the server does apart from the tray, and that goes on without the page. */
import { api } from './api';
import { messageOf } from './asked.svelte';
import type { Schemas } from './model/types';

const LOOK_MS = 500;

export class Job {
  now = $state<Schemas['Job'] | null>(null);
  /** Why it has not begun. */
  error = $state('');
  #isSending = $state(false);
  /** Whether the job is running or has succeeded. */
  isBusy = $derived(this.#isSending || (!!this.now && this.now.succeeded !== false));

  constructor() {
    $effect(() => {
      if (!this.now || this.now.succeeded != null) return;
      const { number } = this.now;
      const look = () =>
        api.job(number).then(
          (now) => (this.now = now),
          (failed: unknown) => (this.now = { number, succeeded: false, notes: [messageOf(failed)] }),
        );
      const timer = setTimeout(look, LOOK_MS);
      return () => clearTimeout(timer);
    });
  }

  async begin(send: () => Promise<Schemas['Job']>): Promise<void> {
    [this.#isSending, this.error] = [true, ''];
    try {
      this.now = await send();
    } catch (failed) {
      this.error = messageOf(failed);
    } finally {
      this.#isSending = false;
    }
  }
}
