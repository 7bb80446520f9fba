/** Keys that work everywhere. Those of a row are letters on the row that has the focus. */
import { tick } from 'svelte';

import { actions } from './actions.svelte';
import { desk } from './desk.svelte';
import { toConsole, toEdit, toMove, toResource } from './model/route';
import { selection } from './selection.svelte';
import { tasks } from './tasks.svelte';

export const KEYS: readonly [string, string][] = [
  ['Ctrl K', 'Search for a VM, a page or an action'],
  ['W', 'Show the placement of the focused VM'],
  ['C', 'Open its console'],
  ['M', 'Migrate it'],
  ['E', 'Edit it'],
  ['Space', 'Select it. With Shift, select a range'],
  ['Shift F10', 'Open its menu'],
  ['Ctrl Enter', 'Run the action of a dialog unless it is dangerous, or apply the batch'],
  ['!', 'Go to the next problem'],
  ['A', 'Review the batch'],
  ['T', 'Show or hide the tasks'],
  ['/', 'Filter'],
  ['?', 'Show this list'],
];

const LETTERS = 'hafen-letters';

/** Letters without Ctrl can be switched off: some speech input types them. */
export const letters = {
  get isOn(): boolean {
    return localStorage.getItem(LETTERS) !== 'off';
  },
  set isOn(value: boolean) {
    if (value) localStorage.removeItem(LETTERS);
    else localStorage.setItem(LETTERS, 'off');
  },
};

/** Opens the menu of a row, where it is. */
export function openMenu(row: HTMLElement, at?: { x: number; y: number }): void {
  const { name, kind } = row.dataset;
  if (!name || (kind !== 'machine' && kind !== 'resource' && kind !== 'host')) return;
  const box = row.getBoundingClientRect();
  // The tree of a phone is a modal dialog, which would cover the menu.
  desk.dialog = null;
  desk.menu = { name, kind, x: at?.x ?? box.left + 24, y: at?.y ?? box.bottom };
}

/** The menu of the row under the pointer, in place of the browser's own. */
export function menuAtPointer(event: MouseEvent): void {
  const row = (event.target as Element).closest<HTMLElement>('[data-name]');
  if (row || (event.target as Element).closest('.menu')) event.preventDefault();
  if (row) openMenu(row, { x: event.clientX, y: event.clientY });
}

/** The menu of a row below the button that was pressed. */
export function menuBelow(event: MouseEvent): void {
  const button = event.currentTarget as HTMLElement;
  const row = button.closest<HTMLElement>('[data-name]');
  const box = button.getBoundingClientRect();
  event.stopPropagation();
  if (row) openMenu(row, { x: box.left, y: box.bottom + 2 });
}

/** Focuses the row of a VM, once the page has drawn it. */
export async function focusRow(name: string): Promise<void> {
  await tick();
  document.querySelector<HTMLElement>(`main [data-name="${CSS.escape(name)}"]`)?.focus();
}

export function onKey(event: KeyboardEvent): void {
  if (!desk.user) return;
  const isCommand = event.ctrlKey || event.metaKey;
  if (isCommand && event.key.toLowerCase() === 'k') {
    event.preventDefault();
    if (!actions.current) desk.dialog = desk.dialog === 'find' ? null : 'find';
    return;
  }
  if (event.key === 'Escape') desk.menu = null;
  const target = event.target as HTMLElement;
  const row = target.closest<HTMLElement>('[data-name]');
  if (row && ((event.shiftKey && event.key === 'F10') || event.key === 'ContextMenu')) {
    event.preventDefault();
    openMenu(row);
    return;
  }
  const isTyping = target.matches('input, textarea, select') || target.closest('dialog, .menu');
  if (isTyping || isCommand || event.altKey || !letters.isOn) return;
  const name = row?.dataset['kind'] === 'machine' ? row.dataset['name'] : undefined;
  const act = name ? ROW_KEYS[event.key.toLowerCase()] : PAGE_KEYS[event.key];
  if (act) {
    event.preventDefault();
    act(name ?? '');
  } else if (name && PAGE_KEYS[event.key]) {
    event.preventDefault();
    PAGE_KEYS[event.key]?.('');
  }
}

const ROW_KEYS: Record<string, (name: string) => void> = {
  w: (name) => desk.go(toResource(name, 'placement')),
  c: (name) => desk.go(toConsole(name)),
  e: (name) => desk.go(toEdit(name)),
  // The Overview shows the answers in its host columns.
  m: (name) =>
    desk.route.page === 'board'
      ? desk.go(toMove(...selection.with(name)))
      : actions.open({ kind: 'migrate', vms: [name] }),
};

const PAGE_KEYS: Record<string, (name: string) => void> = {
  '?': () => (desk.dialog = 'keys'),
  a: () => desk.draft.proposals.length && desk.go('/changes'),
  t: () => (tasks.isDrawerOpen = !tasks.isDrawerOpen),
  '/': () =>
    (
      document.querySelector<HTMLElement>('main input[type=search]') ??
      document.querySelector<HTMLElement>('.tree input')
    )?.focus(),
  '!': () => {
    const wrong = [...document.querySelectorAll<HTMLElement>('.wrong li, .problems li, .vm.down')];
    const at = wrong.findIndex((one) => one.contains(document.activeElement));
    const next = wrong[(at + 1) % wrong.length];
    const first = (selector: string) => next?.querySelector<HTMLElement>(selector);
    (first('.actions :is(a, button)') ?? first('a, button') ?? next)?.focus();
  },
};
