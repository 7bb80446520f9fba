import { expect, test } from 'vitest';

import { inSentences, WithoutMoves } from './problem';
import type { Problem } from './types';

const problem = (more: Partial<Problem>): Problem => ({
  urgency: 'human',
  condition: 'wrong',
  kind: 'host-lost',
  cause: 'host2 is lost',
  why: '',
  holds_up: [],
  fix: '',
  details: [],
  ...more,
});

test('each part is a sentence', () => {
  const lost = problem({
    why: 'its device does not answer',
    holds_up: ['vm1', 'vm2'],
    fix: '`hafen fence confirm host2`',
  });
  expect(inSentences(lost).rest).toEqual([
    'its device does not answer.',
    'Affected: vm1 and vm2.',
    '`hafen fence confirm host2`.',
  ]);
  expect(inSentences({ ...lost, asks_about: 'host2' }).rest).toHaveLength(2);
});

test('a long cause is cut at its first pause', () => {
  const long = `The fence device failed (off of host2: ${'x'.repeat(90)}). Repair it`;
  const { cause, rest } = inSentences(problem({ cause: long }));
  expect(cause).toBe('The fence device failed');
  expect(rest).toEqual([`off of host2: ${'x'.repeat(90)}.`, 'Repair it.']);
});

test('a move does not warn of itself, but a constraint that stays does', () => {
  const [old, fresh] = ['old', 'fresh'].map((cause) => ({ kind: 'move', cause }) as Problem) as [Problem, Problem];
  const moves = new WithoutMoves();
  const shown = (problems: Problem[], isAtWork: boolean, seconds: number) =>
    moves.filter(problems, isAtWork, seconds * 1000).map(({ cause }) => cause);
  expect(shown([old], false, 0)).toEqual(['old']);
  for (const seconds of [1, 2, 3, 4, 5, 6]) expect(shown([old, fresh], seconds < 6, seconds)).toEqual(['old']);
  expect(shown([old, fresh], false, 8)).toEqual(['old', 'fresh']);
});
