import { expect, test } from 'vitest';

import { folded, touched } from './past';
import type { Past } from './types';

test('what is repeated is described once', () => {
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

test('changes are described without the words of XML', () => {
  expect(
    touched(['new nvpair a', 'new rsc_location cli-prefer-web', 'deleted rsc_order o', 'new primitive vm1']),
  ).toEqual(['new vm1', 'new option a', 'moved web', 'deleted order o']);
});
