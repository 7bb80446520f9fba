/** Opens the action dialog for a change that the server previews, and makes only with that preview's `seen`. */
import { actions } from '../actions.svelte';
import type { Schemas } from '../model/types';

export interface Reviewed {
  title: string;
  verb: string;
  isDangerous?: boolean;
  preview(): Promise<Schemas['Review']>;
  /** Makes the change, and returns the message of its success. */
  run(seen: string): Promise<string>;
  onaccepted(): void;
}

/** `first` is a preview that the caller already has. */
export function review({ preview, run, ...rest }: Reviewed, first?: Schemas['Review']): void {
  let [known, seen] = [first, ''];
  actions.open({
    kind: 'custom',
    ...rest,
    async preview() {
      const found = known ?? (await preview());
      [known, seen] = [undefined, found.seen];
      return found.lines;
    },
    run: async () => ({ message: await run(seen) }),
  });
}

/** Like `review`, for a form: a refused preview is thrown, so that the form can show it. */
export async function reviewForm(change: Reviewed): Promise<void> {
  review(change, await change.preview());
}
