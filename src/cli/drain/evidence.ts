/** Says what each kind of evidence proves about a restarted process. docs/restart-reference.md has this table for users. */

import { type CheckRecord, needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import { containerHealthy, engineCheckIdOf } from '../../shared/replicated/nodes/engine-check.ts';
import { agentCheckId, isNodeInstance } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

export interface RestartEvidence {
  /** Evidence that a process merely runs needs an open port too. */
  readonly needsOpenPort: boolean;
  /** What the evidence leaves open, and which check would show it, in words that follow the instance's name. */
  readonly gap: string | null;
}

const evidence = {
  check: { needsOpenPort: false, gap: null },
  source: { needsOpenPort: false, gap: null },
  agent: { needsOpenPort: false, gap: null },
  healthyContainer: { needsOpenPort: true, gap: null },
  container: {
    needsOpenPort: true,
    gap: 'has only the state of its container, which shows readiness only with a HEALTHCHECK. If it has none, add one, or the label manifest.check.http',
  },
  heartbeats: {
    needsOpenPort: true,
    gap: 'has only heartbeats, which do not show that it is ready. Add a check, as with "register --check http"',
  },
  none: {
    needsOpenPort: true,
    gap: 'has neither heartbeats nor checks of its own, so nothing shows that it is ready. Add an HTTP check to its definition, or to service_defaults at its host agent',
  },
} as const satisfies Record<string, RestartEvidence>;

export const isOfEngine = ({ id, type }: CheckRecord): boolean =>
  type === 'reported' && id.startsWith(engineCheckIdOf(''));

/** Whether the process or its wrapper sends the heartbeats, and not a host agent. Such a process registers when it starts. */
export function sendsOwnHeartbeats(record: InstanceRecord): boolean {
  return needsHeartbeats(record) && record.checks?.[0]?.id !== agentCheckId;
}

/**
 * Returns the strongest evidence that an instance has. The checks of its node say nothing about its process.
 * @param node the instance that stands for the record's node, if it is known
 */
export function evidenceOf(record: InstanceRecord, node: InstanceRecord | undefined): RestartEvidence {
  if (isNodeInstance(record)) return evidence.agent;
  if (record.source) return evidence.source;
  const checks = (record.checks ?? []).filter(
    ({ id, type }) => type !== 'ttl' && id !== agentCheckId && !node?.checks?.some((each) => each.id === id),
  );
  if (!checks.every(isOfEngine)) return evidence.check;
  if (checks.some(({ output }) => output === containerHealthy.output)) return evidence.healthyContainer;
  if (checks.length > 0) return evidence.container;
  return sendsOwnHeartbeats(record) ? evidence.heartbeats : evidence.none;
}
