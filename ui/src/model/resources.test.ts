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
  const shown = (score: string) => standing({ score } as Standing, 'down');
  expect(['-100', '0', '-INFINITY'].map(shown)).toEqual([
    { tone: 'good', text: 'Eligible, avoided' },
    { tone: 'good', text: 'Eligible' },
    { tone: 'bad', text: 'Not eligible' },
  ]);
  expect(standing({ score: '-INFINITY' } as Standing, 'running').tone).toBe('neutral');
});

test('a lost host is not said to run a resource, or not to', () => {
  expect(standing({ runs_here: true } as Standing, 'unknown').text).toBe('May still run here');
});
