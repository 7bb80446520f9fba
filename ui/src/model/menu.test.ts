import { expect, test } from 'vitest';

import { find } from './find';
import { menu, type Item } from './menu';
import type { View } from './types';

const view = {
  problems: [{ resource: 'build', host: 'host2' }],
  hosts: { host1: { state: 'online' }, host2: { state: 'standby' }, host3: { state: 'unclean' } },
  machines: {
    wiki: { hosts: ['host1'], condition: 'good' },
    off: { hosts: [], condition: 'idle' },
    build: { hosts: [], condition: 'wrong' },
  },
  resources: {
    web: { hosts: ['host1'], condition: 'good', kind: 'group', parent: null },
    ip: { hosts: ['host1'], condition: 'good', kind: 'primitive', parent: 'web' },
  },
} as unknown as View;

const item = (kind: 'machine' | 'resource' | 'host', name: string, label: string): Item | undefined =>
  menu(view, kind, name)
    .flat()
    .find((one) => one.label === label);

test('what cannot be done stays in its place, with the reason', () => {
  expect(item('machine', 'wiki', 'Restart…')?.proposal).toEqual({ change: 'restart', resource: 'wiki' });
  expect(item('machine', 'off', 'Restart…')?.why).toBe('it is stopped');
  expect(item('machine', 'build', 'Restart…')?.why).toBe('it does not run');
  expect(item('machine', 'wiki', 'Console')?.href).toBe('/vm/wiki#console');
  expect(item('machine', 'build', 'Console')?.why).toBe('it does not run');
  expect(item('resource', 'web', 'Console')).toBeUndefined();
  expect(item('resource', 'web', 'Move…')?.href).toBe('/?move=web');
  expect(item('resource', 'ip', 'Move…')?.why).toBe('it moves with web');
  expect(item('machine', 'build', 'Clean up on host2 only…')?.proposal).toEqual({
    change: 'clean-up',
    resource: 'build',
    host: 'host2',
  });
  expect(item('host', 'host1', 'Standby…')?.href).toBe('/changes');
  expect(item('host', 'host2', 'Standby…')?.why).toBe('it is in standby');
  expect(item('host', 'host3', 'Is it off?')?.href).toBe('/tasks/fence/host3');
});

test('what a menu offers can be typed', () => {
  const first = (text: string) => find({ ...view, problems: [] }, text)[0];
  expect(first('restart wiki')?.proposal).toEqual({ change: 'restart', resource: 'wiki' });
  expect(first('start wiki')).toBeUndefined();
  expect(first('fence host1')?.href).toBe('/tasks/fence/host1');
  expect(first('migrate wiki')?.href).toBe('/?move=wiki');
  expect(first('move wiki to host2')?.proposal).toEqual({ change: 'move', resource: 'wiki', host: 'host2' });
});
