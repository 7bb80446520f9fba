import { expect, test } from 'vitest';

import { MINUTES, inWords, passMinute, path } from './curve';

test('an hour is kept, and what is gone is not', () => {
  const hour = { wiki: Array<number>(MINUTES).fill(1), git: [5] };
  const next = passMinute(hour, { wiki: 9, mail: null });
  expect(Object.keys(next)).toEqual(['wiki', 'mail']);
  expect(next['wiki']).toHaveLength(MINUTES);
  expect(next['wiki']?.at(-1)).toBe(9);
  expect(next['mail']).toEqual([null]);
});

test('the curve ends at the right, and has gaps', () => {
  expect(path([0, 100], 59, 12)).toBe('M58.0 11.0L59.0 1.0');
  expect(path([50, null, 50], 59, 12)).toBe('M57.0 6.0M59.0 6.0');
  expect(path([], 59, 12)).toBe('');
});

test('it is described in words, too', () => {
  expect(inWords([])).toBe('');
  expect(inWords([3, null, 9])).toBe('CPU in the last 3 min: 3 to 9 %, 6 % on average');
  expect(inWords(Array<number>(MINUTES).fill(2))).toBe('CPU in the last hour: 2 %');
});
