/** The buttons for the fixes of problems and findings. */
import type { Item } from './menu';
import { toEdit, toFence, toFix, toGuest, toHost, toImport, toNew, toResource } from './route';
import type { Fix, Proposal } from './types';

const propose = (proposal: Proposal, label = 'Propose that') => ({ label, proposal });
const configure = (text: string) => propose({ change: 'configure', text, replaces: [] });
const onHosts = (fix: string, about = '') => ({ label: 'Propose that', href: toFix(fix, about) });

type Buttons = { [Name in Fix['do']]: (fix: Fix & { do: Name }) => Item | undefined };

const BUTTONS: Buttons = {
  'set-property': ({ name, value }) => configure(`property ${name}=${value}`),
  'edit-properties': () => ({ label: 'To the options', href: '/config/cluster' }),
  'add-monitor': ({ resource }) => configure(`monitor ${resource} 10s`),
  'keep-off': ({ resource, host }) => configure(`location ${resource}-not-on-${host} ${resource} -inf: ${host}`),
  edit: ({ id }) => ({ label: 'Edit it', href: toEdit(id) }),
  translate: () => propose({ change: 'translate' }, 'Translate'),
  start: ({ resource }) => propose({ change: 'start', resource }),
  manage: ({ resource }) => propose({ change: 'manage', resource }),
  clear: ({ resource }) => propose({ change: 'clear', resource }),
  'clean-up': ({ resource }) => propose({ change: 'clean-up', resource }, 'Clean up'),
  'end-maintenance': ({ resource }) => propose({ change: 'end-maintenance', resource }, 'End maintenance'),
  'end-standby': ({ host }) => propose({ change: 'online', host }, 'Bring it online'),
  'end-host-maintenance': ({ host }) => propose({ change: 'online', host }, 'Bring it online'),
  'add-fence-device': () => ({ label: 'Add a fence device', href: toNew('device') }),
  drill: () => ({ label: 'To the devices', href: '/config/fencing' }),
  'real-drill': ({ host }) => ({ label: 'Drill…', href: toFence(host, true) }),
  import: ({ vm }) => ({ label: 'Import…', href: toImport(vm ?? '') }),
  accept: ({ vm }) => ({ label: 'Propose that', href: `${toGuest(vm)}#accept` }),
  adopt: ({ vm }) => onHosts('adopt', vm),
  'set-up-migration': () => onHosts('set-up-migration'),
  'replace-tls': () => onHosts('replace-tls'),
  'renew-certificates': () => onHosts('renew-certificates'),
  'push-files': () => onHosts('push-files'),
  'tune-quorum': () => onHosts('tune'),
  'add-link': () => onHosts('add-link'),
  'cancel-shutdown': () => onHosts('cancel-shutdown'),
  'check-site': () => ({ label: 'To the site', href: '/site' }),
  erase: () => ({ label: 'To the site', href: '/site' }),
  // The form offers this one as a checkbox.
  restrict: () => undefined,
  explain: ({ resource }) => ({ label: 'Why?', href: toResource(resource) }),
  'show-fencings': ({ host }) => ({ label: `Look at ${host}`, href: toHost(host) }),
  'show-configuration': () => ({ label: 'To the constraints', href: '/config/rules' }),
  'show-status': () => ({ label: 'To the board', href: '/' }),
  'show-quorum': () => ({ label: 'To the board', href: '/' }),
  'show-capacity': () => ({ label: 'To the checks', href: '/checks' }),
};

/** Returns the button for the `remedy` of an API answer. A fix of a newer release has none. */
export function buttonFor(remedy: unknown): Item | undefined {
  const fix = remedy as Fix | null | undefined;
  const make = fix && (BUTTONS[fix.do] as ((fix: Fix) => Item | undefined) | undefined);
  return fix && make ? make(fix) : undefined;
}
