/** The words of the pages on nodes. The registry says which nodes have a problem, and these functions only show that. */

import type { NodeProblem } from '../../../shared/model/nodes/node-problems.ts';
import { type NodeRecord, nodeOfRecord } from '../../../shared/model/nodes/node-records.ts';
import type { Overview } from '../../../shared/model/overview.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import type { ShownVerdict } from '../../parts/shown-verdict.ts';

export interface NodeWithVerdict extends NodeRecord, ShownVerdict {
  /** The instance that stands for the node. */
  readonly record: InstanceRecord;
  readonly problems: readonly NodeProblem[];
}

/** Returns the nodes among some instances. The `text` of each node follows "Node h1 is". */
export function shownNodes(
  records: readonly InstanceRecord[],
  { node_problems = [] }: Pick<Overview, 'node_problems'>,
): NodeWithVerdict[] {
  return records.flatMap((record) => {
    const node = nodeOfRecord(record);
    if (!node) return [];
    const problems = node_problems.filter((each) => each.node === node.name);
    const health = healthOf(node, problems);
    return { ...node, record, problems, ...(record.draining ? withDrain(health, node) : health) };
  });
}

function healthOf({ status, isSilent }: NodeRecord, problems: readonly NodeProblem[]): ShownVerdict {
  if (status === 'unhealthy') return { text: isSilent ? 'silent' : 'unhealthy', icon: 'down', colour: 'bad' };
  if (problems.length > 0) return { text: 'in trouble', icon: 'unhealthy', colour: 'warn' };
  return { text: status, icon: status, colour: status === 'up' ? '' : 'soft' };
}

function withDrain(health: ShownVerdict, { maintenance }: NodeRecord): ShownVerdict {
  const drain = maintenance ? 'in maintenance' : 'drained';
  return health.icon === 'up'
    ? { text: drain, icon: 'draining', colour: 'soft' }
    : { ...health, text: `${drain} and ${health.text}` };
}
