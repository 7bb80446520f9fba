import { expect, test } from 'vitest';

import { add, EMPTY, older, opposite, read } from './tray';
import type { Proposal } from './types';

const move = (host: string): Proposal => ({ change: 'move', resource: 'wiki', host });

test('the later change of the same thing counts', () => {
  expect(add([move('host2')], move('host3'))).toEqual([move('host3')]);
  const standby: Proposal = { change: 'standby', host: 'host1' };
  expect(add([move('host2'), standby], { change: 'online', host: 'host1' })).toEqual([
    move('host2'),
    { change: 'online', host: 'host1' },
  ]);
  expect(add([move('host2')], { change: 'stop', resource: 'wiki' })).toHaveLength(2);
});

test('what was applied is taken back', () => {
  const line = { kind: 'moves-live' as const, subject: 'wiki', from: 'host1', to: 'host2', is_blocked: false };
  const made = {
    changes: [],
    lines: [line],
    errors: [],
    interrupts: false,
    stopped: 0,
    version: '0.7.0',
    seen: '',
    has_old_names: false,
  };
  expect(opposite([move('host2')], made, '0.8.0')).toEqual([move('host1')]);
  const stop: Proposal = { change: 'stop', resource: 'git' };
  expect(opposite([stop], made, '0.8.0')).toEqual([{ change: 'undo', version: '0.8.0' }]);
  expect(opposite([stop], made, null)).toEqual([]);
});

test('what was kept is read, and nothing else', () => {
  const draft = { proposals: [move('host2')], since: '0.7.0', settled: ['vm1'] };
  expect(read(JSON.stringify(draft))).toEqual(draft);
  for (const text of [null, '', '{', 'null', '[1]', '{"proposals":[null]}', '{"proposals":5}']) {
    expect(read(text)).toEqual(EMPTY);
  }
});

test('changes are compared with the oldest version that one of them began with', () => {
  expect([older('0.9.0', '0.10.0'), older('0.10.0', '0.9.0'), older(null, '0.3.0')]).toEqual([
    '0.9.0',
    '0.9.0',
    '0.3.0',
  ]);
});
