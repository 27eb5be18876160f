/**
 * Decides whether anything observes the process of an instance. If nothing does, the instance stays up after its process has
 * ended, and every report calls it "not checked". This never changes a status (docs/verdicts.md).
 */

import { type CheckRecord, needsHeartbeats } from '../../replicated/checks/checks.ts';
import { agentCheckId, standsForNodes } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../replicated/records.ts';

export type { NotChecked } from '../responses/overview.ts';

export const notChecked = 'not checked';

/** Reports use these words for an empty list of dependencies, because a program need not declare what it calls. */
export const noneDeclared = 'none declared';

type KnownCheck = Pick<CheckRecord, 'id' | 'type' | 'of_node'>;

interface Observed<Each extends KnownCheck = KnownCheck> extends Pick<InstanceRecord, 'name' | 'permanent' | 'source'> {
  readonly checks?: readonly Each[] | undefined;
}

/** Returns the checks of an instance without the heartbeats of its host agent, and without the checks of its node. */
export function listOwnChecks<Each extends KnownCheck>({ name, checks = [] }: Observed<Each>): readonly Each[] {
  if (standsForNodes(name)) return checks;
  return checks.filter(({ id, type, of_node }) => !of_node && !(id === agentCheckId && type === 'ttl'));
}

/** Whether `last_heartbeat` comes from the instance itself, and not from its host agent. */
export function hasOwnHeartbeats(instance: Observed): boolean {
  if (!instance.checks?.length) return needsHeartbeats(instance);
  return listOwnChecks(instance).some(({ type }) => type === 'ttl');
}

/** A source reports on its instances, and nodes have reports of their own, so both count as checked. */
export function isNotChecked(instance: Observed): boolean {
  if (instance.source !== undefined || standsForNodes(instance.name)) return false;
  return listOwnChecks(instance).length === 0 && !hasOwnHeartbeats(instance);
}
