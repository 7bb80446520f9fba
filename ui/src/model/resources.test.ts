import { expect, test } from 'vitest';

import { deciding, standing } from './resources';
import type { Standing } from './types';

test('the reason for a score is the step that decides it', () => {
  const place = (...all: [string, string][]) => {
    const steps = all.map(([value, after], at) => ({ value, after, source: String(at), reason: '' }));
    return deciding({ steps, score: steps.at(-1)?.after ?? '0' })?.source;
  };
  expect(place(['+INFINITY', 'INFINITY'], ['+100', 'INFINITY'])).toBe('0');
  expect(place(['+INFINITY', 'INFINITY'], ['= -INFINITY', '-INFINITY'], ['+100', '-INFINITY'])).toBe('1');
  expect(place(['+500', '500'], ['+100', '600'])).toBe('0');
  expect(place(['+100', '100'], ['-300', '-200'], ['+5', '-195'])).toBe('1');
  expect(place(['+0', '0'])).toBeUndefined();
});

test('a negative score forbids a host only if it is infinite', () => {
  const word = (score: string) => standing({ score } as Standing, false).word;
  expect(['-100', '0', '-INFINITY'].map(word)).toEqual(['may', 'may', 'may not']);
});
