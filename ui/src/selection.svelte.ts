/** The selected VMs, in every form of the Overview. */
import { SvelteSet } from 'svelte/reactivity';

import { between } from './model/list';

class Selection {
  readonly names = new SvelteSet<string>();
  /** The start of a range. */
  #first: string | null = null;

  /** Toggles the selection of a VM. With `order`, it covers the range from the previous one. */
  choose(name: string, order?: readonly string[]): void {
    if (order) between(order, this.#first, name).forEach((one) => this.names.add(one));
    else if (!this.names.delete(name)) this.names.add(name);
    this.#first = name;
  }

  /** Returns all selected VMs if this one is among them, or else only this one. */
  with(name: string): string[] {
    return this.names.has(name) ? [...this.names] : [name];
  }

  clear(): void {
    this.names.clear();
    this.#first = null;
  }
}

export const selection = new Selection();
