/** Remote nodes and guest nodes, with what runs on them. */
import { rows } from './board';
import { hostState, markOf, type Shown } from './marks';
import { resourcesOn } from './resources';
import type { View } from './types';

export interface RemoteNode {
  name: string;
  shown: Shown;
  isLost: boolean;
  /** Describes the kind of a node, the host that is connected to it, and the reason for its state. */
  facts: string;
  /** Machines first. */
  runs: { name: string; shown: Shown }[];
}

export function remoteNodes(view: View): RemoteNode[] {
  const nodes = view.remote_nodes ?? [];
  const machines = nodes.length ? rows(view, []) : [];
  return nodes.map((node) => {
    const kind = node.machine ? `Guest node in ${node.machine}` : 'Remote node';
    const others = resourcesOn(view, node.name).map(([name, { condition, state }]) => ({
      name,
      shown: { mark: markOf(condition), word: node.state === 'unclean' ? 'not known' : state.toLowerCase() },
    }));
    const own = machines.filter((row) => row.machine.hosts.includes(node.name));
    return {
      name: node.name,
      shown: hostState(node),
      isLost: node.state === 'unclean',
      facts: [kind, node.host && `connected by ${node.host}`, node.reason].filter(Boolean).join('; '),
      runs: [...own.map(({ name, shown }) => ({ name, shown })), ...others],
    };
  });
}
