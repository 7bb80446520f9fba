/** A long press opens the menu of a row. Safari on iOS sends no `contextmenu` event for it. */
import { openMenu } from './keys';

const LONG_PRESS_MS = 500;
/** A finger that moves further is scrolling. */
const STILL_PX = 10;

export function onPress(down: PointerEvent): void {
  const row = (down.target as Element).closest<HTMLElement>('[data-name]');
  if (down.pointerType !== 'touch' || !row) return;
  const at = { x: down.clientX, y: down.clientY };
  const press = new AbortController();
  const { signal } = press;
  const timer = setTimeout(() => {
    openMenu(row, at);
    // Lifting the finger must not click the menu item under it.
    addEventListener('touchend', (end) => end.cancelable && end.preventDefault(), {
      capture: true,
      passive: false,
      signal,
    });
  }, LONG_PRESS_MS);
  const onMove = (move: PointerEvent) => {
    if (Math.hypot(move.clientX - at.x, move.clientY - at.y) > STILL_PX) clearTimeout(timer);
  };
  addEventListener('pointermove', onMove, { signal });
  for (const end of ['pointerup', 'pointercancel']) addEventListener(end, () => clearTimeout(timer), { signal });
  for (const end of ['touchend', 'touchcancel']) addEventListener(end, () => press.abort(), { signal });
}
