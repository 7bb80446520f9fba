import { readdirSync, readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { fixOf, inForm } from './fixes';

/** The texts in Rust sources, without their tests, with `x` for each value. */
function texts(...paths: string[]): string[] {
  const files = paths.flatMap((path) =>
    path.endsWith('.rs') ? [path] : readdirSync(`../crates/${path}`).map((name) => `${path}/${name}`),
  );
  return files
    .filter((file) => file.endsWith('.rs') && !file.includes('tests'))
    .map((file) => readFileSync(`../crates/${file}`, 'utf8').split('#[cfg(test)]')[0] ?? '')
    .flatMap((source) => source.replace(/^\s*\/\/.*$/gm, '').match(/"(?:\\[^]|[^"\\])*"/g) ?? [])
    .map((text) =>
      text
        .slice(1, -1)
        .replace(/\\\n\s*/g, '')
        .replace(/\{\w*\}/g, 'x'),
    );
}

test('each command that a finding of hafen check names has a button', () => {
  const named = texts('host/setup/src/check').filter((text) => text.includes('`hafen '));
  expect(named.length).toBeGreaterThan(20);
  // These run on a host that is not in the cluster, need a choice of folder, or point to the checks themselves.
  const others = /`hafen (init|join|check|vm setup --leases)/;
  expect(named.filter((text) => !fixOf(text) && !others.test(text))).toEqual([]);
});

test('a fix is a proposal where the configuration changes, and a page where the hosts do', () => {
  expect(fixOf('keep it off: `hafen crm configure location l d -inf: a`')?.proposal).toMatchObject({
    text: 'location l d -inf: a',
  });
  expect(fixOf('Change the agent: `hafen vm adopt vm1`')?.href).toBe('/checks/fix/adopt?about=vm1');
  expect(fixOf('Run a time service on all hosts')).toBeUndefined();
});

test('no message about a machine names an option of the command line', () => {
  const all = texts('admin/operations/src/guests', 'core/vm-definition/src');
  const flagged = all.filter((text) => / --[a-z]/.test(text));
  expect(flagged.length).toBeGreaterThan(8);
  expect(flagged.map(inForm).filter((text) => / --[a-z]/.test(text))).toEqual([]);
});
