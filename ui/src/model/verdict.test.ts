import { expect, test } from 'vitest';

import { answer, answerTogether, doubtOf, nextFailure, others, outlook, way } from './verdict';
import type { MovePreview } from './types';

const preview = (more: Partial<MovePreview>): MovePreview => ({
  answer: 'live',
  why: [],
  leaves: [],
  others: [],
  ...more,
});

test('an answer is what one wants to know first', () => {
  expect(answer(preview({}), undefined)).toBe('Yes, live');
  const known = { move_took_ms: 18_700 } as Parameters<typeof answer>[1];
  expect(answer(preview({}), known)).toBe('Yes, live, in about 19 s');
  expect(answer(preview({ leaves: ['host1 is preferred.'] }), known)).toBe('Only if it is held there');
  expect(answer(preview({ answer: 'after-fencing', waits_for: 'host2' }), known)).toBe('Yes, once host2 is off');
  const line = { kind: 'moves-live' as const, subject: 'erp-ip', is_blocked: false };
  expect(others([line])).toBe('erp-ip moves, too');
  expect(others([])).toBe('nothing else moves');
});

test('several get one answer', () => {
  const answer = (here: string[], fit: string[], stay: string[], isHeld = false) =>
    answerTogether({ host: 'host2', here, fit, stay: stay.map((resource) => ({ resource, why: [] })) }, isHeld);
  expect(answer(['a', 'b'], [], [])).toBe('They run here');
  expect(answer([], ['a', 'b'], [])).toBe('Yes, all 2');
  expect(answer(['a'], ['b'], [])).toBe('Yes, the other one');
  expect(answer([], ['a', 'b'], ['c'])).toBe('2 of 3');
  expect(answer([], [], ['a', 'b'])).toBe('None of them');
  expect(answer(['a'], [], ['b'])).toBe('None of the others');
  expect(answer([], ['a', 'b'], [], true)).toBe('Only if they are held there');
});

test('who is interrupted by a move is named', () => {
  const line = (kind: 'moves-live' | 'restarts', subject: string) => ({ kind, subject, is_blocked: false });
  expect(way([line('moves-live', 'a'), line('restarts', 'other')], ['a']).isInterrupted).toBe(false);
  expect(way([line('moves-live', 'a'), line('restarts', 'b')], ['a', 'b']).text).toBe('b is stopped meanwhile');
  const both = [line('restarts', 'a'), line('restarts', 'b')];
  expect(way(both, ['a', 'b']).text).toBe('each is stopped meanwhile');
  expect(way(both, ['a', 'b', 'c']).text).toBe('a and b are stopped meanwhile');
});

test('the next failure is compared with that of now', () => {
  const of = (host: string, ...resources: string[]) => [{ host, resources }];
  expect(nextFailure({ now: [], then: [] })).toMatchObject({ isWorse: false, text: expect.stringContaining('as now') });
  expect(nextFailure({ now: [], then: of('host1', 'build') })).toMatchObject({ isWorse: true });
  expect(nextFailure({ now: of('host1', 'build'), then: [] }).text).toContain('Better than now');
  expect(nextFailure({ now: of('host1', 'build'), then: of('host1', 'build') }).text).toContain('As now');
  expect(nextFailure({ now: [], then: [] }, doubtOf(null)).text).toContain('missing already');
  expect(outlook({ now: of('host1', 'build'), then: [] })).toBe('If host1 fails, build would not start again.');
});
