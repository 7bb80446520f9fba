import { expect, test } from 'vitest';

import { newCard, type Choices } from './choices';
import {
  deviceErrors,
  driveText,
  formOf,
  listOf,
  otherPools,
  requestOf,
  wordsOf,
  type DeviceEdit,
  type DeviceForm,
} from './devices';
import { taskIdOf } from './task';
import type { Schemas } from './types';

const choices = {
  supplies: { pools: [{ name: 'fast', free_mib: 30 << 10 }] },
  bridges: ['br0', 'br1'],
  images: [
    { name: 'debian', kind: 'disk', virtual_bytes: 3 * 2 ** 30 },
    { name: 'netinst', kind: 'iso' },
    { name: 'rescue', kind: 'iso' },
  ],
} as unknown as Choices;
const disk = { name: 'vda', bus: 'sata', format: 'raw', discard: true, boot_order: 1 } as Schemas['Drive'];
const cd = { name: 'sdb', bus: 'sata', image: 'netinst', discard: false, boot_order: null } as Schemas['Drive'];
const MAC = '52:54:00:00:00:0a';
const card = { number: 1, mac: MAC, bridge: 'br1', vlan: 10, model: 'e1000e', link_up: true, pending: null };

const request = (edit: DeviceEdit, more: Partial<DeviceForm> = {}, among = choices) =>
  requestOf('web', edit, { ...formOf(edit), ...more }, among);
const errors = (edit: DeviceEdit, more: Partial<DeviceForm>) =>
  deviceErrors(edit, { ...formOf(edit), ...more }, choices, 'fast');

test('an edit of a drive sends only what has changed', () => {
  const edit = { do: 'set-drive', kind: 'disk', drive: disk } as const;
  expect(request(edit)).toBeNull();
  expect(request(edit, { bus: 'virtio' })).toMatchObject({
    drive: 'vda',
    bus: 'virtio',
    discard: null,
    boot_order: null,
  });
  expect(request(edit, { discard: false, bootOrder: '' })).toMatchObject({ bus: null, discard: false, boot_order: 0 });
  expect(request({ do: 'set-drive', kind: 'cd', drive: cd })).toBeNull();
});

test('a card keeps its bridge when it loses its VLAN, and is named by its MAC address if it has one', () => {
  const edit = { do: 'set-card', card } as const;
  expect(request(edit)).toBeNull();
  const untagged = request(edit, { card: { ...formOf(edit).card, vlan: '', mac: MAC.toUpperCase() } });
  expect(untagged).toMatchObject({ card: MAC, bridge: null, vlan: 0, mac: null, link_up: null });
  expect(request({ do: 'remove-card', card: { ...card, mac: null } })).toMatchObject({ card: '1' });
});

test('a new card needs a bridge', () => {
  const tagged = { card: { ...newCard(), vlan: '20' } };
  expect(request({ do: 'add-card' }, tagged)).toMatchObject({ card: { bridge: 'br0', vlan: 20 } });
  expect(request({ do: 'add-card' }, tagged, { ...choices, bridges: [] })).toBeNull();
});

test('a disk is new, existing, or a copy', () => {
  expect(request({ do: 'add-disk' })).toMatchObject({ disk: { size: '20G', pool: null } });
  const existing = request({ do: 'add-disk' }, { path: '/srv/a.img' });
  expect(existing).toHaveProperty('disk', { path: '/srv/a.img', format: null, bus: null });
  expect(request({ do: 'import-disk' })).toBeNull();
  const file = { path: '/root/a.vmdk', host: 'host2' };
  expect(request({ do: 'import-disk' }, file)).toMatchObject({ change: 'import-disk', ...file, size: null });
  const copy = request({ do: 'import-disk' }, { ...file, isFromImage: true });
  expect(copy).toMatchObject({ change: 'add-disk', disk: { image: 'debian' } });
});

test('a disk is deleted only on request', () => {
  expect(request({ do: 'remove-drive', kind: 'disk', drive: disk })).toMatchObject({ deletes: false });
});

test('a size must fit the pool and the image', () => {
  expect(errors({ do: 'add-disk' }, { size: '40G' })).toEqual({ size: 'The pool fast has 30 GiB free.' });
  expect(errors({ do: 'add-disk' }, { size: '', path: '/srv/a.img' })).toEqual({});
  expect(errors({ do: 'import-disk' }, { isFromImage: true })).toEqual({});
  expect(errors({ do: 'import-disk' }, { isFromImage: true, size: '1G' })['size']).toMatch(/at least 3 GiB/);
});

test('another CD is proposed, and no missing choice ejects one', () => {
  expect(request({ do: 'insert', drive: cd })).toMatchObject({ drive: 'sdb', medium: 'rescue' });
  expect(request({ do: 'insert', drive: cd }, {}, { ...choices, images: [] })).toBeNull();
  expect(request({ do: 'eject', drive: cd })).toMatchObject({ medium: null, is_forced: false });
  expect(request({ do: 'add-cd' }, { image: '' })).toMatchObject({ change: 'add-cd', medium: null });
});

test('each form has its list and its heading', () => {
  const edits: DeviceEdit[] = [
    { do: 'import-disk' },
    { do: 'remove-drive', kind: 'cd', drive: cd },
    { do: 'eject', drive: cd },
    { do: 'set-card', card },
  ];
  expect(edits.map((edit) => `${listOf(edit)}: ${wordsOf(edit).title}`)).toEqual([
    'disk: Import disk',
    'cd: Remove CD drive sdb',
    'cd: Eject the CD from sdb',
    'card: Edit network card 1',
  ]);
  expect([driveText('disk', disk), driveText('cd', cd)]).toEqual(['sata, raw, discard, boot order 1', 'sata']);
});

test("a job's number is its task's ID", () => {
  expect(taskIdOf({ number: 0x1a2b })).toBe('00001a2b');
});

test('a disk moves only to a chosen other pool, and a TPM is added and removed', () => {
  const move: DeviceEdit = { do: 'move-disk', disk };
  expect(otherPools({ ...disk, pool: 'fast' }, choices)).toEqual({});
  expect([listOf(move), requestOf('web', move, formOf(move), choices)]).toEqual(['disk', null]);
  const form = { ...formOf(move), pool: 'fast' };
  expect(requestOf('web', move, form, choices)).toEqual({ change: 'move-disk', vm: 'web', drive: 'vda', pool: 'fast' });
  for (const hasTpm of [true, false]) {
    const edit: DeviceEdit = { do: 'set-tpm', hasTpm };
    expect(requestOf('web', edit, formOf(edit))).toMatchObject({ change: 'set-tpm', has_tpm: hasTpm, pool: null });
  }
});
