/** The search for objects, pages and actions. It also knows the words of Proxmox and VMware. */
import { menu, type Item, type Kind } from './menu';
import { ADMINISTRATION_PAGES, MAIN_PAGES } from './pages';
import { TABS, toFence, toForeignImport, toHost, toImport, toNew, toResource, type Tab } from './route';
import { NEW, type New } from './seeds';
import type { View } from './types';

export interface Found extends Item {
  hint: string;
  /** The VM, host or resource that it is about. Any part of this name matches. */
  name?: string;
  /** Whether it opens the task drawer. */
  opensTasks?: true;
}

const SHOWN_MAXIMUM = 10;

const TAB_KEYWORDS: Record<Tab, string> = {
  resources: 'services groups clones',
  rules: 'affinity anti-affinity constraints colocation location order drs ha groups',
  fencing: 'fence devices stonith ipmi watchdog',
  cluster: 'options properties stickiness',
  rights: 'acl rights',
  text: 'crm cib',
};

const wordsOf = (text: string) => text.toLowerCase().split(/\s+/).filter(Boolean);

/** Whether each word begins a word of the entry, or is a part of its name. So `start` does not match Restart. */
function matches({ label, hint, keywords = '', name = '' }: Found, words: readonly string[]): boolean {
  const text = ` ${label} ${hint} ${keywords}`.toLowerCase().replace(/[(]/g, ' ');
  return words.every((word) => text.includes(` ${word}`) || name.toLowerCase().includes(word));
}

/** Returns the action for a whole command, such as `migrate wiki to host3`. */
function typedMove(view: View, text: string): Found[] {
  const [, vm = '', host = ''] = /^(?:move|migrate|vmotion) +(\S+) +(?:to +)?(\S+)$/i.exec(text.trim()) ?? [];
  if (!(host in view.hosts) || !(vm in view.machines || vm in view.resources)) return [];
  return [{ label: `Migrate ${vm} to ${host}…`, hint: 'Action', action: { kind: 'migrate', vms: [vm], host } }];
}

function objects(view: View): (Found & { name: string; kind: Kind })[] {
  const object = (kind: Kind, name: string, hint: string, href: string, keywords = '') => ({
    kind,
    name,
    label: name,
    hint,
    href,
    keywords,
  });
  return [
    ...Object.entries(view.machines).map(([name, vm]) =>
      object(
        'machine',
        name,
        vm.hosts.length ? `VM on ${vm.hosts.join(', ')}` : vm.template ? 'Template' : `VM, ${vm.state}`,
        toResource(name),
        [...(vm.tags ?? []), vm.template ? 'templates' : ''].join(' '),
      ),
    ),
    ...Object.keys(view.hosts).map((name) => object('host', name, 'Host', toHost(name), 'node hypervisor esxi')),
    ...Object.keys(view.resources).map((name) => object('resource', name, 'Resource', toResource(name))),
  ];
}

function clusterMaintenance(isOn: boolean): Found {
  const verb = isOn ? 'Pause HA' : 'Resume HA';
  const title = `${verb} for the cluster`;
  const proposals = [{ change: 'configure' as const, text: `property maintenance-mode=${isOn}`, replaces: [] }];
  const action = { kind: 'proposals' as const, title, verb, proposals };
  return { label: `${title}…`, hint: 'Action', keywords: `${isOn ? 'begin' : 'end'} maintenance mode`, action };
}

const BULK: Found = {
  label: 'Select several VMs in the list',
  hint: 'Page',
  href: '/?view=list',
  keywords: 'bulk mass multiple actions migrate migration move start stop shutdown shut down',
};

function pages(): Found[] {
  const page = (label: string, href: string, keywords: string): Found => ({ label, href, keywords, hint: 'Page' });
  return [
    ...[...MAIN_PAGES, ...ADMINISTRATION_PAGES].map(({ label, href, keywords }) => page(label, href, keywords)),
    { label: 'Tasks', hint: 'Drawer', keywords: 'log logs recent jobs progress cancel', opensTasks: true },
    { label: 'Rebalance VMs…', hint: 'Action', keywords: 'drs balance load', command: { name: 'rebalance' } },
    page('All VMs', '/?view=list', 'list inventory virtual machines'),
    page('New VM', '/vms/new', 'create add virtual machine'),
    page('Import VMs', toImport(), 'libvirt existing'),
    page('Import from VMware or Proxmox', toForeignImport(), 'deploy ova ovf vmx vsphere virtualbox appliance v2v'),
    page('Batch', '/changes', 'pending changes'),
    ...Object.entries(TABS).map(([tab, label]) =>
      page(label, `/config/${tab}`, `configuration ${TAB_KEYWORDS[tab as Tab]}`),
    ),
    ...Object.entries(NEW).map(([kind, [label]]) => page(label, toNew(kind as New), `new add ${kind}`)),
  ];
}

/** Returns the entries that match all words. Names and labels that begin with the first word come first. */
export function find(view: View, text: string): Found[] {
  const words = wordsOf(text);
  const [first = ''] = words;
  const asked = new Set(view.problems.flatMap((problem) => problem.asks_about ?? []));
  const urgent = [...asked].map((name): Found => ({
    label: `Is ${name} off?`,
    hint: 'Needs you',
    href: toFence(name),
  }));
  const all = objects(view);
  const rank = ({ label }: Found) =>
    label.toLowerCase() === first ? 0 : label.toLowerCase().startsWith(first) ? 1 : 2;
  const found: Found[] = [...urgent, ...all, ...pages()].filter((one) => matches(one, words));
  if (first) found.sort((one, other) => rank(one) - rank(other));
  // The actions of an object that is named exactly come first. Then those of hosts, which would be lost among 1,000 VMs.
  const order = ({ name, kind }: (typeof all)[number]) =>
    words.includes(name.toLowerCase()) ? 0 : kind === 'host' ? 1 : 2;
  const shutDown: Found = {
    label: 'Shut down the cluster…',
    hint: 'Action',
    keywords: 'shutdown',
    command: { name: 'shut-down-cluster' },
  };
  // Actions on the whole cluster come last, so that Enter does not choose one by accident.
  const forCluster = (first ? [...[true, false].map(clusterMaintenance), shutDown] : []).filter((one) =>
    matches(one, words),
  );
  for (const { kind, name } of all.sort((one, other) => order(one) - order(other))) {
    if (found.length >= SHOWN_MAXIMUM) break;
    const possible = menu(view, kind, name)
      .flat()
      .filter(({ why }) => !why);
    const commands = possible.map((item) => ({
      ...item,
      name,
      label: `${name}: ${item.label}`,
      hint: item.href ? 'Page' : 'Action',
    }));
    // An item whose label has the words comes before one that has them as keywords. Not for a host, whose
    // "maintenance" in other products is Evacuate.
    const isLiteral = (one: Found) => Number(kind !== 'host' && matches({ ...one, keywords: '' }, words));
    found.push(
      ...commands.filter((one) => matches(one, words)).sort((one, other) => isLiteral(other) - isLiteral(one)),
    );
  }
  // It comes last, so that `migrate` finds the action of a VM first.
  if (first && matches(BULK, words)) found.push(BULK);
  return [...[...typedMove(view, text), ...found].slice(0, SHOWN_MAXIMUM - forCluster.length), ...forCluster];
}
