/** Opens the action dialog for the addition or the removal of an image. */
import { actions } from '../actions.svelte';
import { api } from '../api';
import { taskIdOf } from '../model/task';
import type { Schemas, VmRequest } from '../model/types';
import { confirmChange } from '../vm/change';
import { readSlice, uploads } from './uploads.svelte';

const STAY = 'Keep this tab open until the file is sent. You can use the other pages meanwhile.';

/** A refused preview is thrown, so that the form can show it. `file` is that of an upload. */
export async function addImage(name: string, image: Schemas['NewImage'], file: File | null, onaccepted: () => void) {
  if (file) await readSlice(file, 0, 1);
  const request: VmRequest = { change: 'add-image', name, image };
  const { steps, seen } = await api.considerGuest({ wish: request, restrict: false });
  actions.open({
    kind: 'custom',
    title: `Add image ${name}`,
    verb: file ? 'Upload' : 'Add',
    preview: async () => (file ? [...steps, STAY] : steps),
    async run() {
      const task = taskIdOf(await api.applyGuest({ wish: request, restrict: false, seen }));
      if (file) void uploads.send(task, file);
      return { task };
    },
    onaccepted,
  });
}

export const removeImage = (name: string) =>
  confirmChange({ title: `Remove image ${name}`, verb: 'Remove', isDangerous: true }, { change: 'remove-image', name });
