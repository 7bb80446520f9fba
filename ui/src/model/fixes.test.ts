import { expect, test } from 'vitest';

import { buttonFor, withoutCommands } from './fixes';

test('a fix is a proposal where the configuration changes, and a page where the hosts do', () => {
  expect(buttonFor({ do: 'keep-off', resource: 'd', host: 'a' })?.proposal).toMatchObject({
    text: 'location d-not-on-a d -inf: a',
  });
  expect(buttonFor({ do: 'clean-up', resource: 'vm1' })?.proposal).toEqual({ change: 'clean-up', resource: 'vm1' });
  expect(buttonFor({ do: 'set-property', name: 'stonith-enabled', value: 'true' })?.proposal).toMatchObject({
    text: 'property stonith-enabled=true',
  });
  expect(buttonFor({ do: 'add-fence-device', target: null })?.href).toBe('/config/new/device');
  expect(buttonFor({ do: 'adopt', vm: 'vm1' })?.href).toBe('/checks/fix/adopt?about=vm1');
  expect(buttonFor({ do: 'import', vm: null })?.href).toBe('/vms/import');
});

test('a finding without a fix, or with one of a newer release, has no button', () => {
  expect([null, undefined, { do: 'other' }].map(buttonFor)).toEqual([undefined, undefined, undefined]);
});

test('the sentences with a command are set apart', () => {
  expect(withoutCommands('The cluster ignores sizes. Change that with `hafen x`')).toEqual({
    prose: 'The cluster ignores sizes.',
    commands: 'Change that with `hafen x`',
  });
});
