import { expect, test } from 'vitest';

import { answer, answerTogether, doubtOf, nextFailure, others, way } from './verdict';
import type { MovePreview } from './types';

const preview = (more: Partial<MovePreview>): MovePreview => ({
  answer: 'live',
  why: [],
  leaves: [],
  others: [],
  ...more,
});

test('an answer is what one wants to know first', () => {
  expect(answer(preview({}), undefined)).toBe('Live migration possible');
  const known = { move_took_ms: 18_700 } as Parameters<typeof answer>[1];
  expect(answer(preview({}), known)).toBe('Live migration possible, about 19 s');
  expect(answer(preview({ leaves: ['host1 is preferred.'] }), known)).toBe('Possible only with a rule');
  expect(answer(preview({ answer: 'after-fencing', waits_for: 'host2' }), known)).toBe(
    'Possible once host2 is confirmed off',
  );
  const line = { kind: 'moves-live' as const, subject: 'erp-ip', is_blocked: false };
  expect(others([line])).toBe('erp-ip migrates live');
  expect(others([])).toBe('Nothing');
});

test('several get one answer', () => {
  const answer = (here: string[], fit: string[], stay: string[], isHeld = false) =>
    answerTogether({ host: 'host2', here, fit, stay: stay.map((resource) => ({ resource, why: [] })) }, isHeld);
  expect(answer(['a', 'b'], [], [])).toBe('Current host');
  expect(answer([], ['a', 'b'], [])).toBe('All 2 can move here');
  expect(answer(['a'], ['b'], [])).toBe('The other one can move here');
  expect(answer([], ['a', 'b'], ['c'])).toBe('2 of 3 can move here');
  expect(answer([], [], ['a', 'b'])).toBe('None can move here');
  expect(answer(['a'], [], ['b'])).toBe('None of the others can move here');
  expect(answer([], ['a', 'b'], [], true)).toBe('Possible only with a rule');
});

test('who is interrupted by a move is named', () => {
  const line = (kind: 'moves-live' | 'restarts', subject: string) => ({ kind, subject, is_blocked: false });
  expect(way([line('moves-live', 'a'), line('restarts', 'other')], ['a']).isInterrupted).toBe(false);
  expect(way([line('moves-live', 'a'), line('restarts', 'b')], ['a', 'b']).text).toBe('b is restarted');
  const both = [line('restarts', 'a'), line('restarts', 'b')];
  expect(way(both, ['a', 'b']).text).toBe('All are restarted');
  expect(way(both, ['a', 'b', 'c']).text).toBe('a and b are restarted');
});

test('the next failure is compared with that of now', () => {
  const of = (host: string, ...resources: string[]) => [{ host, resources }];
  expect(nextFailure({ now: [], then: [] })).toMatchObject({
    isWorse: false,
    text: expect.stringContaining('Still protected'),
  });
  expect(nextFailure({ now: [], then: of('host1', 'build') })).toMatchObject({ isWorse: true });
  expect(nextFailure({ now: of('host1', 'build'), then: [] }).text).toContain('Better than now');
  expect(nextFailure({ now: of('host1', 'build'), then: of('host1', 'build') }).text).toContain('Unchanged');
  expect(nextFailure({ now: [], then: [] }, doubtOf(null)).text).toContain('already missing');
});
