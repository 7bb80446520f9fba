/** Opens the action dialog for a change of a VM or an image that needs no form. */
import { actions } from '../actions.svelte';
import { api } from '../api';
import { taskIdOf } from '../model/task';
import type { VmRequest } from '../model/types';

interface Wording {
  title: string;
  verb: string;
  isDangerous: boolean;
  typed?: string;
}

export function confirmChange(wording: Wording, request: VmRequest): void {
  const body = { wish: request, restrict: false, typed: wording.typed ?? null };
  let seen = '';
  actions.open({
    kind: 'custom',
    ...wording,
    async preview() {
      const found = await api.considerGuest(body);
      seen = found.seen;
      return found.steps;
    },
    run: async () => ({ task: taskIdOf(await api.applyGuest({ ...body, seen })) }),
  });
}
