import { expect, test } from 'vitest';

import { blankVm, creationOf, edited, EXISTING, newVmErrors, withSettings, type Edits } from './hardware';
import type { Schemas } from './types';

const limits = { memoryMib: 8192, cpus: 8 };
const disks = ['vda', 'vdb'].map((name) => ({ name, path: `/${name}` }));
const vm = { hypervisor: 'kvm', memory_mib: 1024, max_memory_mib: 2048, cpus: 2, priority: 0, disks };
const edit = (edits: Edits, more = {}) =>
  edited({ ...vm, ...more } as Schemas['VmDetails'], edits, { vda: 100 }, limits);

test('only changed settings are sent', () => {
  const same = { memory: '1G', most: '2048', cpus: '2', priority: '', 'disk vda': '100M', 'disk vdb': '' };
  expect(edit(same)).toEqual({ settings: {}, errors: {}, needsRestart: false });
  expect(edit({ 'disk vdb': '1G' }).settings).toEqual({
    disks: [
      { path: '/vda', size_mib: null },
      { path: '/vdb', size_mib: 1024 },
    ],
  });
});

test('the editor knows what needs a restart', () => {
  const changes: Edits[] = [{ memory: '2G' }, { priority: '5' }, { memory: '3G' }, { most: '4G' }, { cpus: '4' }];
  expect(changes.map((edits) => edit(edits).needsRestart)).toEqual([false, false, true, true, true]);
  expect(edit({ memory: '512' }, { hypervisor: 'qemu' }).needsRestart).toBe(true);
});

test('an error stays at its field, and its value is not sent', () => {
  const { settings, errors } = edit({ memory: '900000', most: '512', cpus: '', 'disk vda': '50' });
  expect([settings, Object.keys(errors)]).toEqual([{}, ['memory', 'most', 'cpus', 'disk vda']]);
});

test('the sizes of a plain QEMU VM are its parameters', () => {
  const text = withSettings('primitive vm ocf:hafen:qemu params memory=96 kernel=/k', { memory_mib: 128, priority: 3 });
  expect(text.replace(/ \\\n +/g, ' ')).toBe('primitive vm ocf:hafen:qemu params memory=128 kernel=/k meta priority=3');
});

const supplies = { pools: [{ name: 'fast', free_mib: 30 * 1024 }], bridges: [] } as unknown as Schemas['Supplies'];

test('the disks of a new VM must fit into their pool together', () => {
  const form = blankVm();
  expect(newVmErrors(form, supplies, limits, null)).toEqual({});
  form.disks.push({ place: '', size: '20G', path: '' }, { place: EXISTING, size: '', path: 'disk.img' });
  expect(newVmErrors(form, supplies, limits, null)).toEqual({
    'disk 1': 'The pool fast has 30 GiB free.',
    'disk 2': 'Enter a path that begins with /.',
  });
});

test('a host is chosen only for a VM that starts', () => {
  const form = { ...blankVm(), name: 'web', host: 'host2' };
  expect(creationOf(form, supplies, ['br0', ' '])).toMatchObject({ host: 'host2', bridges: ['br0'] });
  expect(creationOf({ ...form, isStopped: true }, supplies, [])).toMatchObject({ host: null });
});
