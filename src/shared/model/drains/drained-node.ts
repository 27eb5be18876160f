import { isNodeInstance, nodeNameOf } from '../../replicated/nodes/nodes.ts';
import type { WatchedRecord } from '../results.ts';

/**
 * Returns the name of a node if the record shows that its drain began or ended. In a grouped history, that entry also
 * stands for the other instances of the node.
 */
export function drainedNodeOf(record: WatchedRecord): string | undefined {
  return record.changed?.includes('draining') && isNodeInstance(record) ? nodeNameOf(record) : undefined;
}
