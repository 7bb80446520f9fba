/** The action whose dialog is open. */
import type { Action } from './model/action';

export type { Action };

class Actions {
  current = $state.raw<Action | null>(null);

  /** Opens the dialog with the action's preview. The action runs from there. */
  open(action: Action): void {
    this.current = action;
  }

  close(): void {
    this.current = null;
  }
}

export const actions = new Actions();
