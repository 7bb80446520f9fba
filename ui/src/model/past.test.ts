import { expect, test } from 'vitest';

import { folded } from './past';
import type { Past } from './types';

test('what is repeated is told once', () => {
  const event = (number: number, text: string): Past => ({
    number,
    text,
    wall_ms: number,
    host: '',
    kind: '',
    cause: '',
  });
  const past = [event(5, 'fails'), event(4, 'fences'), event(3, 'fails'), event(2, 'fences'), event(1, 'starts')];
  expect(folded(past, 2).map(({ event, times }) => [event.number, times])).toEqual([
    [5, 2],
    [4, 2],
  ]);
  expect(folded([event(600_000, 'fails'), event(1, 'fails')], 9)).toHaveLength(2);
});
