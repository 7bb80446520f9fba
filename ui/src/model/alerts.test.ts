import { expect, test } from 'vitest';

import { formOf, settingsOf, targetErrors, targetState, type Target } from './alerts';

const chat: Target = {
  name: 'chat',
  enabled: true,
  revision: '',
  waiting: 0,
  settings: { kind: 'webhook', url: null, headers: [{ name: 'X-Key', value: null }], ca_file: null },
};

test('an untouched form keeps the stored secrets, and a renamed header needs its value', () => {
  const form = formOf(chat);
  expect([settingsOf(form), targetErrors(form, chat, ['chat'])]).toEqual([chat.settings, {}]);
  const renamed = { ...form, headers: [{ name: 'X-Other', value: '', stored: 'X-Key' }] };
  expect(Object.keys(targetErrors(renamed, chat, []))).toEqual(['header0']);
  expect(Object.keys(targetErrors(form, undefined, ['chat']))).toEqual(['name', 'url']);
});

test('each error of a mail target is at its field', () => {
  const form = { ...formOf(), to: 'ops@example.org; root', server: 'mail.example.org:587' };
  expect(targetErrors(form, undefined, [])).toEqual({});
  const wrong = { ...form, to: 'ops@', server: 'smtp://x', user: 'hafen', tls: 'none', caFile: 'ca.pem' };
  expect(Object.keys(targetErrors(wrong, undefined, []))).toEqual(['to', 'server', 'tls', 'password', 'caFile']);
  expect(settingsOf({ ...wrong, via: 'sendmail' })).not.toHaveProperty('smtp');
});

test('a target that cannot deliver is never shown as good', () => {
  const tones = [{}, { error: 'refused' }, { settings: null }, { enabled: false }].map(
    (change) => targetState({ ...chat, ...change }).tone,
  );
  expect(tones).toEqual(['good', 'bad', 'bad', 'neutral']);
});

test('a recipient with a dot needs an @, unless it is stored already', () => {
  const old: Target = { ...chat, settings: { kind: 'mail', to: ['admin.example'] } };
  const form = formOf(old);
  expect(Object.keys(targetErrors(form, undefined, []))).toEqual(['to']);
  expect(targetErrors(form, old, [])).toEqual({});
  expect(targetErrors({ ...form, to: 'root, ann.lee@localhost' }, undefined, [])).toEqual({});
});
