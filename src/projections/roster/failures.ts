/** How and when an instance has failed, as far as its own record shows. */

import { shortLine } from '../../shared/base/text/printable.ts';
import { silenceCodeOf } from '../../shared/model/checks/probe-results.ts';
import type { Failure } from '../../shared/model/verdict.ts';
import type { CheckState } from '../../shared/replicated/checks/checks.ts';
import { isUnchecked } from '../../shared/replicated/conditions.ts';
import { isPartOfNode } from '../../shared/replicated/consul/compat.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import { agentCheckId, nodeNameOf, silentSince } from '../../shared/replicated/nodes/nodes.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import type { InstanceObservation } from './observations.ts';

const maxOutputCharacters = 120;

/** Describes the failure of an instance that is unhealthy, or that has expired. */
export function failureOfInstance(instance: Instance): Failure {
  const { id, source } = instance.registration;
  const named = namesOf({ id, label: instanceLabel(instance.registration) });
  if (source !== undefined) return { kind: 'source', ...named };
  const node = failedNodeOf(instance);
  const check = lastFailedCheckOf(instance);
  return {
    kind: check ? 'check' : 'heartbeats',
    ...named,
    ...(node !== undefined && { node }),
    ...(check?.output && { reason: shortLine(hideSecrets(check.output), maxOutputCharacters) }),
  };
}

export function namesOf({ id, label = id }: Pick<InstanceObservation, 'id' | 'label'>) {
  return label === id ? { instance: id } : { instance: id, label };
}

/**
 * Returns the state of the first check that is critical, or that was critical before a cold start. A `ttl` check that has
 * only run out is a matter of heartbeats, and is omitted.
 */
export function lastFailedCheckOf(instance: Instance): CheckState | undefined {
  const { checks, registration, presumed } = instance;
  return checks?.find((state, at) => {
    const hasFailed = state.status === 'critical' || (presumed === 'unhealthy' && isUnchecked(state, instance));
    const check = registration.checks?.[at];
    return hasFailed && !(check && silenceCodeOf(check.type, state.output) === 'ttl_expired');
  });
}

/** Returns the definition and the state of the check through which an instance has failed. */
export function failingCheckOf(instance: Instance) {
  const state = lastFailedCheckOf(instance);
  const check = state && instance.registration.checks?.[instance.checks?.indexOf(state) ?? -1];
  return check && state && { ...check, ...state };
}

/** Returns the kind of an instance's failing check, such as `h2ping`. For a host agent's check, it is what the agent runs. */
export function kindOfFailingCheck(instance: Instance): string | undefined {
  const [{ checks = [], compat }, failing] = [instance.registration, failingCheckOf(instance)];
  return compat?.consul.checks[checks.findIndex(({ id }) => id === failing?.id)]?.kind ?? failing?.type;
}

/** Returns the node of an instance if the instance failed through it: its agent is silent, or a check of the node fails. */
export function failedNodeOf(instance: Instance): string | undefined {
  const { registration } = instance;
  const failing = isPartOfNode(registration) ? failingCheckOf(instance) : undefined;
  const position = registration.checks?.findIndex(({ id }) => id === failing?.id) ?? -1;
  const isOfNode =
    position < 0
      ? silentSince(instance) !== undefined
      : failing?.id !== agentCheckId && registration.compat?.consul.checks[position]?.ofNode;
  return isOfNode ? nodeNameOf(registration) : undefined;
}

/**
 * Estimates when an instance stopped. An instance that never sent a heartbeat may have run until its first heartbeat
 * was due.
 */
export function lastSignMsOf({ type, instance, atMs }: RegistryEvent): number {
  if (type === 'deregistered' || instance.registration.source) return atMs;
  if (instance.checks && !hasOnlyRunOut(instance)) return unhealthySince(instance);
  const { lastHeartbeatMs, registration } = instance;
  return hasSentHeartbeat(instance) ? lastHeartbeatMs : lastHeartbeatMs + registration.ttl.heartbeat_interval * 1_000;
}

/**
 * A `ttl` check runs out long after its process has ended, and the probes can pass at a successor in the meantime. A service
 * of a node sends no heartbeats of its own, so only its checks can date its end.
 */
function hasOnlyRunOut(instance: Instance): boolean {
  if (isPartOfNode(instance.registration)) return false;
  return !!instance.checks?.some(({ status }) => status === 'critical') && !lastFailedCheckOf(instance);
}

/**
 * Returns when an instance's checks made it unhealthy, or otherwise when it becomes unhealthy without a further
 * heartbeat. The time is by the leader's clock. Only the history knows when the instance of a source became unhealthy,
 * so the result for such an instance is the earliest possible time.
 */
export function unhealthySince({ lastHeartbeatMs, registration, checks }: Instance): number {
  if (registration.source) return lastHeartbeatMs;
  const failedMs = checks?.flatMap(({ status, sinceMs }) => (status === 'critical' ? sinceMs : [])) ?? [];
  if (failedMs.length > 0) return Math.min(...failedMs);
  return lastHeartbeatMs + registration.ttl.unhealthy_after * 1_000;
}

/**
 * Returns whether an instance has sent a heartbeat since its registration. It is also true for permanent instances
 * and instances of a source.
 */
function hasSentHeartbeat({ registeredAtMs, lastHeartbeatMs, registration }: Instance): boolean {
  return lastHeartbeatMs !== registeredAtMs || Boolean(registration.permanent || registration.source);
}
