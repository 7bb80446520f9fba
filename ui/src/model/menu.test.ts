import { expect, test } from 'vitest';

import { formOf } from './action';
import { find } from './find';
import { menu, type Item, type Kind } from './menu';
import type { View } from './types';

const view = {
  problems: [{ resource: 'build', host: 'host2' }],
  hosts: { host1: { state: 'online' }, host2: { state: 'standby' }, host3: { state: 'unclean' } },
  machines: {
    wiki: { hosts: ['host1'], condition: 'good', state: 'running', tags: ['prod'] },
    old: { hosts: [], condition: 'idle', state: 'stopped' },
    build: { hosts: [], condition: 'wrong', state: 'failed' },
    base: { hosts: [], condition: 'idle', state: 'stopped', template: true },
    frozen: { hosts: ['host1'], condition: 'warn', state: 'paused' },
  },
  resources: {
    web: { hosts: ['host1'], condition: 'good', kind: 'group', parent: null },
    ip: { hosts: ['host1'], condition: 'good', kind: 'primitive', parent: 'web' },
  },
} as unknown as View;

const item = (kind: Kind, name: string, label: string): Item | undefined =>
  menu(view, kind, name)
    .flat()
    .find((one) => one.label === label);
const daily = (vm: string) =>
  menu(view, 'machine', vm).flatMap((group) => group.flatMap((one) => (one.isRare ? [] : one.label)));
const first = (text: string) => find(view, text)[0];

test("a VM's menu has the daily commands, and a clean-up only after a failure", () => {
  const power = ['Shut down…', 'Reboot…', 'Force off…', 'Reset…', 'Pause…'];
  const rest = ['Unmanage…', 'Placement', 'Hardware…', 'Rename…', 'Delete…'];
  expect(daily('wiki')).toEqual(['Console', 'Migrate…', ...power, ...rest]);
  expect(daily('old')).toEqual(['Console', 'Migrate…', 'Start…', ...rest]);
  expect(daily('build')).toContain('Clean up failures…');
  expect(daily('frozen')).toContain('Resume…');
});

test('a template has no power commands, and only a stopped VM can become one', () => {
  expect(daily('base')).toEqual(['Clone…', 'Convert to VM…', 'Hardware…', 'Rename…', 'Delete…']);
  expect(item('machine', 'old', 'Make template…')?.href).toBe('/vm/old/hardware#template');
  expect(item('machine', 'wiki', 'Make template…')?.why).toBe('Not stopped');
  expect([first('templates')?.label, first('start base')]).toEqual(['base', undefined]);
});

test('what is not possible stays in its place, with the reason', () => {
  expect(item('machine', 'wiki', 'Restart…')?.proposal).toEqual({ change: 'restart', resource: 'wiki' });
  expect(item('machine', 'old', 'Restart…')?.why).toBe('Stopped');
  expect(item('machine', 'build', 'Reboot…')).toEqual({ label: 'Reboot…', why: 'Not running' });
  expect(item('machine', 'wiki', 'Console')?.href).toBe('/vm/wiki/console');
  expect(item('machine', 'build', 'Console')?.why).toBe('Not on any known host');
  expect(item('resource', 'web', 'Console')).toBeUndefined();
  expect(item('resource', 'web', 'Migrate…')?.action).toEqual({ kind: 'migrate', vms: ['web'] });
  expect(item('resource', 'ip', 'Migrate…')?.why).toBe('Moves with web');
  const cleanUp = { change: 'clean-up', resource: 'build', host: 'host2' };
  expect(item('machine', 'build', 'Clean up on host2 only…')?.proposal).toEqual(cleanUp);
  expect(item('host', 'host2', 'Evacuate (standby)…')?.why).toBe('Already in standby');
  expect(item('host', 'host3', 'Is host3 off?')?.href).toBe('/tasks/fence/host3');
});

test('the dialog for Pause HA points to Evacuate, and only the hard power actions are dangerous', () => {
  const proposals = [{ change: 'maintenance' as const, host: 'host1' }];
  expect(formOf({ kind: 'proposals', title: '', verb: '', proposals }).notes.join()).toMatch(
    /VMs stay on host1.*Evacuate/,
  );
  const power = (action: 'shutdown' | 'force-off' | 'reboot') => formOf({ kind: 'power', vm: 'wiki', action });
  const stop = [{ change: 'stop', resource: 'wiki' }];
  expect([power('shutdown').power, power('shutdown').proposals]).toEqual([undefined, stop]);
  expect(power('force-off')).toMatchObject({ isDangerous: true, power: 'force-off', proposals: stop });
  expect(power('reboot')).toMatchObject({ isDangerous: false, power: 'reboot', proposals: [] });
  expect(power('reboot').notes.join()).toMatch(/do not take effect.*Restart/);
});

test('what a menu offers can be typed', () => {
  expect(first('restart wiki')?.proposal).toEqual({ change: 'restart', resource: 'wiki' });
  expect(first('start wiki')).toBeUndefined();
  expect(first('stop wiki')?.action).toEqual({ kind: 'power', vm: 'wiki', action: 'shutdown' });
  expect(first('fence host1')?.href).toBe('/tasks/fence/host1');
  expect(first('move wiki to host2')?.action).toEqual({ kind: 'migrate', vms: ['wiki'], host: 'host2' });
  expect([first('iki')?.label, first('prod')?.label]).toEqual(['wiki', 'wiki']);
});

test.each([
  ['migrate', 'wiki: Migrate…'],
  ['vMotion', 'wiki: Migrate…'],
  ['reboot wiki', 'wiki: Reboot…'],
  ['shutdown wiki', 'wiki: Shut down…'],
  ['power off', 'wiki: Shut down…'],
  ['affinity', 'Placement rules'],
  ['constraint', 'Placement rules'],
  ['DRS', 'Rebalance VMs…'],
  ['shutdown cluster', 'Shut down the cluster…'],
  ['evacuate', 'host1: Evacuate (standby)…'],
  ['maintenance mode', 'host1: Evacuate (standby)…'],
  ['maintenance host1', 'host1: Evacuate (standby)…'],
  ['pause host1', 'host1: Pause HA (maintenance)…'],
  ['alert', 'Alerts'],
  ['add host', 'Add host'],
  ['datastore', 'Network and storage'],
  ['node', 'host1'],
  ['iso', 'Images'],
  ['ova', 'Import from VMware or Proxmox'],
  ['token', 'API tokens'],
  ['openapi', 'API tokens'],
  ['bulk migrate', 'Select several VMs in the list'],
  ['rename wiki', 'wiki: Rename…'],
  ['log', 'History'],
])('a search for "%s" finds %s first', (text, label) => {
  expect(first(text)?.label).toBe(label);
});

test.each([
  ['snapshot', '/vm/wiki/snapshots'],
  ['snapshot old', '/vm/old/snapshots'],
  ['backup', '/backups'],
  ['backup old', '/vm/old/backups'],
  ['restore', '/backups'],
  ['restore old', '/vm/old/backups'],
])('a search for "%s" leads to %s', (text, href) => {
  expect(first(text)?.href).toBe(href);
});
