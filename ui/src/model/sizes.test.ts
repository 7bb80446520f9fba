import { expect, test } from 'vitest';

import { cpusError, diskError, limitsOf, memoryError, nameError, NOT_A_SIZE, parseMib, sizeText } from './sizes';
import type { Schemas, View } from './types';

test('sizes are read as on the command line', () => {
  const sizes = ['512', '4G', ' 1.5 GiB ', '20gb', '1T', '0.1g'];
  expect(sizes.map(parseMib)).toEqual([512, 4096, 1536, 20_480, 2 ** 20, 103]);
  for (const text of ['', 'much', '-5', '4K', '1e3', '4G4', '1,5G', '9999999T'])
    expect(parseMib(text), text).toBeNull();
  for (const mib of [96, 1024, 1500, 900_000]) expect(parseMib(sizeText(mib))).toBe(mib);
});

test('impossible sizes are refused', () => {
  const limits = { memoryMib: 24 * 1024, cpus: 8 };
  expect(memoryError('900000', limits)).toBe('The largest host has 24 GiB for VMs.');
  expect(memoryError('24G', limits)).toBe('');
  expect(memoryError('4', limits)).toContain('Add a unit');
  expect(memoryError('1G', limits, 2048)).toContain('cannot be below');
  expect(['-5', '0', '1.5', '9', '8'].map((text) => !!cpusError(text, limits))).toEqual([
    true,
    true,
    true,
    true,
    false,
  ]);
  expect([diskError('0'), diskError('1G', 2048), diskError('2G', 2048)]).toEqual([
    NOT_A_SIZE,
    'The disk has 2 GiB, and cannot shrink.',
    '',
  ]);
});

test('a limit is the utilization, else the physical memory, and never a guess', () => {
  const view = (...sizes: (number | null)[]) =>
    ({ hosts: sizes.map((memory_mib) => ({ memory_mib })) }) as unknown as View;
  const supplies = (most: number | null) => ({ most_memory_mib: most }) as Schemas['Supplies'];
  expect(limitsOf(view(1000, 2000), supplies(5000)).memoryMib).toBe(5000);
  expect(limitsOf(view(1000, 2000), supplies(null)).memoryMib).toBe(2000);
  expect(limitsOf(view(1000, null), supplies(null)).memoryMib).toBeNull();
  expect(limitsOf(view(1000), undefined).memoryMib).toBeNull();
});

test('a name is valid and free', () => {
  const view = { machines: { web: {} }, resources: {} } as unknown as View;
  const errors = ['web', '1a', 'a b', 'constructor', 'web-2'].map((name) => !!nameError(name, view));
  expect(errors).toEqual([true, true, true, false, false]);
});
