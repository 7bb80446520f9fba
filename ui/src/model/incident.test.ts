import { expect, test } from 'vitest';

import { asCsv, downtime, outcome, span, type Downtime } from './incident';

const vm = (state: Downtime['state'], down: number | null): Downtime => ({
  name: 'web',
  state,
  from: 'host2',
  to: null,
  noticed_ms: 1000,
  down_since_ms: down === null ? null : 1000,
  down_ms: down,
});

test('a VM that may still be running has no known downtime, and is not called down', () => {
  expect(outcome(vm('unknown', null)).text).toBe('May still be running on host2');
  expect(downtime([vm('restarted', 8000), vm('unknown', null)], 50_000)).toBe('Unknown');
});

test('the longest downtime counts, and that of a VM which is down grows', () => {
  expect(downtime([vm('restarted', 8000), vm('kept-running', 0)], 50_000)).toBe('8 s');
  expect(downtime([vm('down', 8000)], 50_000)).toBe('49 s');
  expect([downtime([], 0), span(840)]).toEqual(['None', '0.8 s']);
});

test('an export keeps quotes and formulas as text', () => {
  const csv = asCsv([
    { at_ms: 0, kind: 'event', tone: 'bad', text: 'a "b"', detail: '=1+1', count: 1, is_minor: false },
  ]);
  expect(csv.split('\r\n')[1]).toBe(`"1970-01-01T00:00:00.000Z","event","a ""b""","'=1+1","","","","1"`);
});
