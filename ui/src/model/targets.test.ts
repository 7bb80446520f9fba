import { expect, test } from 'vitest';

import { parse } from './language';
import { protectionWarning } from './maintenance';
import { roomText } from './memory';
import { sentenceOf } from './sentences';
import { displaced, ranked, targetOf, withDisplaced } from './targets';
import type { Line, NextFailure } from './types';

const target = (host: string) => targetOf('mail', { host, runs_here: false, obstacles: [] });
const moves = (subject: string, from: string, to: string): Line => ({
  kind: 'moves-live',
  subject,
  from,
  to,
  is_blocked: false,
});

test('a host that displaces a VM names it and the rule, and ranks behind one with less room', () => {
  const rules = ['colocation apart -inf: build mail', 'colocation other -inf: build db'].flatMap(
    (text) => sentenceOf(parse(text)) ?? [],
  );
  const lines = displaced(target('host2'), [moves('build', 'host2', 'host3'), moves('follower', 'host1', 'host2')]);
  const host2 = withDisplaced(target('host2'), lines, rules);
  expect(host2.answer).toEqual({ tone: 'warning', text: 'Eligible, but displaces build' });
  expect(host2.reasons).toBe('build migrates live. Rule apart: build never runs where mail runs.');
  const free = new Map([
    ['host2', 2048],
    ['host3', 512],
  ]);
  expect(ranked([host2, target('host3')], free)[0]?.host).toBe('host3');
  expect(ranked([target('host3'), target('host2')], free)[0]?.host).toBe('host2');
});

test('an evacuation warns of the VMs that lose their protection', () => {
  const then = [{ host: 'host2', resources: ['db', 'mail'] }] as NextFailure['then'];
  expect(protectionWarning('host3', { now: [], then }).join()).toMatch(/until host3.*If host2 fails.*db and mail/);
  expect(protectionWarning('host3', { now: [], then: [] })).toEqual([]);
  expect(protectionWarning('host3', null).join()).toContain('unknown');
});

test('the room on a host leaves out the reserve for a failover', () => {
  expect([roomText(768, 512), roomText(512, 512), roomText(512, 0), roomText(-512, 0)]).toEqual([
    '256 MiB more fits',
    'No more fits',
    '512 MiB free',
    '512 MiB overcommitted',
  ]);
});
