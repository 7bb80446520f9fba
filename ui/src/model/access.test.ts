import { expect, test } from 'vitest';

import { accessState, accountErrors, roleText, specOf, tokenErrors, type Account, type TokenForm } from './access';

const bob: Account = {
  name: 'bob',
  is_group: false,
  role: 'operator',
  operates: ['web'],
  custom: ['x'],
  missing_on: [],
};

test('a role is shown as applying only while roles are enforced', () => {
  expect(roleText(bob)).toBe('Operator of web, x (custom)');
  expect([true, false].map((isEnforced) => accessState(bob, isEnforced).text)).toEqual(['Role applies', 'All rights']);
  expect(accessState({ ...bob, role: null, custom: [] }, true).text).toBe('No access');
});

test('an operator of no VM is refused, since the server would make it one of all', () => {
  expect(accountErrors('bob', false, null)).toEqual({});
  expect(Object.keys(accountErrors('root', false, []))).toEqual(['name', 'limits']);
});

test('only a creator has a grant, and needs a pool', () => {
  const form: TokenForm = { name: ' ci ', role: 'creator', expires: '90d', prefix: '', pools: [], bridges: ['br0'] };
  expect(Object.keys(tokenErrors(form, ['ci']))).toEqual(['name', 'pools']);
  expect(specOf({ ...form, role: 'viewer' })).toEqual({ name: 'ci', role: 'viewer', expires: '90d' });
});
