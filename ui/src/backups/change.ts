/** Opens the action dialog for a change of backups. Its dry run is the preview. */
import { actions } from '../actions.svelte';
import type { Change } from '../api/backups';

interface Wording {
  title: string;
  verb: string;
  isDangerous?: boolean;
  /** The outcome of a change that has no task. */
  done?: string;
  onaccepted?: () => void;
}

const previewOf = async (change: Change) => {
  const { preview } = await change(true);
  return preview.length ? preview : ['Nothing to change.'];
};

/** `first` is a preview that the caller already has. */
export function confirm({ done, ...wording }: Wording, change: Change, first?: string[]): void {
  actions.open({
    kind: 'custom',
    ...wording,
    preview: async () => first ?? previewOf(change),
    async run() {
      const result = await change(false);
      const tasks = 'tasks' in result ? result.tasks : result.task ? [result.task] : [];
      return tasks.length ? { tasks: tasks.map(({ id }) => id) } : { message: done ?? 'Nothing was changed.' };
    },
  });
}

/** Like `confirm`, for a form: a refused preview is thrown, so that the form can show it. */
export async function confirmForm(wording: Wording, change: Change): Promise<void> {
  confirm(wording, change, await previewOf(change));
}
