import { expect, test } from 'vitest';

import { inFull, overview } from './site';
import type { PlanSummary } from './types';

const plan: PlanSummary = {
  effect: 'changes',
  warnings: [],
  steps: [
    { title: 'host1, network:', reasons: ['br0 is missing'], interruptions: ['Interrupts br0.'] },
    { title: 'New pool images, of type directory.', reasons: [], interruptions: [] },
  ],
  changes_resources: true,
  needs_erase: false,
  needs_overwrite: false,
  details: 'host1, network:\n  $ ifup br0\n',
};

test('the overview of a plan has no commands and files', () => {
  expect(overview(plan).split('\n\n')).toEqual([
    'host1, network:\n  - br0 is missing\n  Interrupts br0.',
    'New pool images, of type directory.',
    "The pools' resources will change.",
  ]);
  expect(inFull(plan)).toContain('$ ifup br0');
});

test('a plan that only stores the file names the button, and not the command', () => {
  expect(overview({ ...plan, effect: 'stores', steps: [], changes_resources: false })).toBe(
    'The hosts already match the site file. Applying only stores the file.',
  );
});
