/** Answers of the server that a part of a page waits for. */
import { untrack } from 'svelte';

import { ApiError } from './api';
import { desk } from './desk.svelte';
import type { Refusal } from './model/types';

export function messageOf(error: unknown): string {
  if (error instanceof ApiError && error.status === 401) desk.leave();
  return error instanceof Error ? error.message : String(error);
}

export interface Asked<T> {
  /** The last answer. It stays while the next one is on its way. */
  value: T | undefined;
  error: string;
  /** The error as data, if the server sent one. */
  refusal?: Partial<Refusal> | undefined;
  isWaiting: boolean;
  /** Sends the request again. */
  retry: () => void;
}

/**
 * Asks whenever what `question` reads changes; null asks nothing. One request is under way at a time, and only the newest one's answer counts.
 * `pauseMs` waits for the end of typing.
 */
export function asked<Q, T>(question: () => Q | null, ask: (question: Q) => Promise<T>, pauseMs = 0): Asked<T> {
  let attempt = $state(0);
  const retry = () => {
    state.error = '';
    attempt += 1;
  };
  const state: Asked<T> = $state({ value: undefined, error: '', isWaiting: true, retry });
  const key = $derived(JSON.stringify(question()));
  let last: Promise<unknown> = Promise.resolve();
  $effect(() => {
    void attempt;
    const now = key === 'null' ? null : untrack(question);
    let isCurrent = true;
    const answer = (value: T | undefined, error: string, refusal?: Partial<Refusal>) =>
      isCurrent && Object.assign(state, { value, error, refusal, isWaiting: false });
    if (now === null) return void answer(undefined, '');
    state.isWaiting = true;
    const send = () =>
      isCurrent &&
      ask(now).then(
        (value) => answer(value, ''),
        (error: unknown) => answer(undefined, messageOf(error), error instanceof ApiError ? error.refusal : undefined),
      );
    const timer = setTimeout(() => (last = last.then(send)), pauseMs);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  });
  return state;
}
