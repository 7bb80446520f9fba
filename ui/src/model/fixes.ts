/** What the console offers for a fix that names a command. */
import type { Item } from './menu';
import { toEdit, toFence, toHost, toImport, toNew, toResource } from './route';

const FIXES: [RegExp, (first: string, second: string) => Item][] = [
  [
    /^crm configure (property \S+=\S+|monitor \S+ \S+)$/,
    (text) => ({ label: 'Propose that', proposal: { change: 'configure', text, replaces: [] } }),
  ],
  [
    /^crm resource (start|manage|clear) (\S+)$/,
    (change, resource) => ({ label: 'Propose that', proposal: { change: change as 'start', resource } }),
  ],
  [/^crm resource cleanup (\S+)$/, (resource) => ({ label: 'Clean up', proposal: { change: 'clean-up', resource } })],
  [
    /^crm resource maintenance (\S+) off$/,
    (resource) => ({ label: 'End maintenance', proposal: { change: 'end-maintenance', resource } }),
  ],
  [/^node (?:online|ready) (\S+)$/, (host) => ({ label: 'Bring it online', proposal: { change: 'online', host } })],
  [/^crm configure edit (\S+)$/, (id) => ({ label: 'Edit it', href: toEdit(id) })],
  [/^config translate$/, () => ({ label: 'Translate', proposal: { change: 'translate' } })],
  [/^fence add/, () => ({ label: 'Add a fence device', href: toNew('device') })],
  [/^fence drill ([a-z\d]\S*) --real$/, (host) => ({ label: 'Drill…', href: toFence(host, true) })],
  [/^fence drill/, () => ({ label: 'To the devices', href: '/config/fencing' })],
  [/^fence history (\S+)$/, (host) => ({ label: `Look at ${host}`, href: toHost(host) })],
  [/^explain (\S+)$/, (id) => ({ label: 'Why?', href: toResource(id) })],
  [/^vm import(?: ([^A-Z-]\S*))?/, (name) => ({ label: 'Import…', href: toImport(name) })],
  [/^(?:site|storage) /, () => ({ label: 'To the site', href: '/site' })],
];

/** Nothing where it takes a shell, or a hand on the hardware. */
export function fixOf(text: string): Item | undefined {
  const commands = [...text.matchAll(/`hafen ([^`]+)`/g)].map(([, command = '']) => command);
  return commands.flatMap((command) =>
    FIXES.flatMap(([pattern, make]) => {
      const found = pattern.exec(command);
      return found ? [make(found[1] ?? '', found[2] ?? '')] : [];
    }),
  )[0];
}
