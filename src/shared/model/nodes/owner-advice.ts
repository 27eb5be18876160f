import { isNodeInstance, nodeNameOf } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../replicated/records.ts';
import { isExternal } from './node-records.ts';

/** Says that a deregistration does not last, and what to do instead. It returns `null` if no agent owns the instance. */
export function ownerAdviceOf(record: Pick<InstanceRecord, 'name' | 'metadata'>): string | null {
  const node = nodeNameOf(record);
  if (node === undefined || isExternal(record)) return null;
  const owner = `The agent of ${node} owns this instance, and registers it again whenever that agent runs.`;
  return isNodeInstance(record)
    ? `${owner} To remove the node with its services, run "consul leave" on ${node}.`
    : `${owner} To remove it, run "consul services deregister" on ${node}, or delete it from the agent's files and run "consul reload". To keep requests away from it, drain it.`;
}
