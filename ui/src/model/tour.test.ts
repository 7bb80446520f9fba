import { expect, test } from 'vitest';

import { faults, steps, type Lab } from './tour';

const lab: Lab = {
  page: 'http://127.0.0.100:7630/',
  hosts: [
    { name: 'host1', is_on: true, is_unplugged: false },
    { name: 'host2', is_on: false, is_unplugged: true },
  ],
};

test('the failover step cuts the power of the host of web, and keeps its place while web is off', () => {
  const [running, off] = [steps(lab, ['host2']), steps(lab, [])];
  expect(running.filter((step) => step.does.kind === 'lab').map((step) => step.does)).toEqual([
    { kind: 'lab', action: { action: 'cut-power', host: 'host2' } },
  ]);
  expect(off.map((step) => step.title)).toEqual(running.map((step) => step.title));
  expect(off.some((step) => step.does.kind === 'lab')).toBe(false);
});

test('without web, no step names it', () => {
  for (const left of [steps(lab, undefined), steps({ ...lab, page: null }, ['host1'])]) {
    expect(left).toHaveLength(3);
    expect(JSON.stringify(left)).not.toContain('web');
  }
});

test('each fault of the lab is named', () => {
  expect(faults(lab)).toEqual(['host2 has no power', 'host2 is unplugged']);
});
