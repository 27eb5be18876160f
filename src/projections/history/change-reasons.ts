import { silenceCodeOf } from '../../shared/model/checks/probe-results.ts';
import { writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import type { CheckState } from '../../shared/replicated/checks/checks.ts';
import { shownPresumption } from '../../shared/replicated/conditions.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { agentCheckId, isSilence, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import { noResult } from '../../state/registry/check-states.ts';

const noHeartbeat = writeReason({ kind: 'no-heartbeat' });
const registryRestarted = writeReason({ kind: 'registry-restarted' });

/**
 * Returns why a change happened: the reason that was recorded with it, or else what the instance itself shows.
 * @param withOutput if false, the output of a failing check is omitted, because it can differ for each instance
 */
export function reasonOf(event: RegistryEvent, withOutput = true): string | undefined {
  const { type, instance, previous, reason } = event;
  if (reason !== undefined) return reason;
  if (!previous || type === 'deregistered' || previous.leaseId !== instance.leaseId) return undefined;
  if (type === 'expired') return failingCheck(event, () => true, withOutput) ?? noHeartbeat;
  const { status, checks, maintenance } = instance;
  // Consul's reason is stored with the drain, so old events without a reason have it too.
  if (maintenance?.reason !== previous.maintenance?.reason) return maintenance?.reason;
  if (!checks) {
    if (shownPresumption(previous) === 'up' && instance.presumed === 'unhealthy') return noHeartbeat;
    if (type !== 'status' || status === 'up') return undefined;
    return status === 'unhealthy' ? noHeartbeat : registryRestarted;
  }
  const hasChanged = ({ revision }: CheckState): boolean => revision === event.revision;
  const isForgotten = (state: CheckState): boolean => state.status === noResult.status && state.output === '';
  if (checks.some(hasChanged) && checks.every(isForgotten)) return registryRestarted;
  return failingCheck(event, hasChanged, withOutput);
}

/** Describes the worst of the selected checks, unless all of them pass. */
function failingCheck(
  { type, instance }: RegistryEvent,
  isSelected: (state: CheckState) => boolean,
  withOutput: boolean,
): string | undefined {
  const { checks = [], registration } = instance;
  for (const [status, kind] of type === 'expired' ? kinds.slice(0, 1) : kinds) {
    const position = checks.findIndex((state) => state.status === status && isSelected(state));
    const [check, state] = [registration.checks?.[position], checks[position]];
    if (!check || !state) continue;
    const node = check.id === agentCheckId && isSilence(state) ? nodeNameOf(registration) : undefined;
    if (node !== undefined) return writeReason({ kind: 'agent-silent', node });
    if (silenceCodeOf(check.type, state.output) === 'ttl_expired') return noHeartbeat;
    return writeReason({ kind, check: check.id, output: withOutput ? hideSecrets(state.output) : '' });
  }
  return undefined;
}

/** The statuses are listed with the worst first. */
const kinds = [
  ['critical', 'check-failed'],
  ['unknown', 'check-without-result'],
  ['warning', 'check-warning'],
] as const;
