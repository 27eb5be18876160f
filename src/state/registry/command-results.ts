import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { CommandRefusal, CommandResult, Instance } from '../../shared/replicated/machine.ts';
import { formatTimestamp } from './catalog/views.ts';

/** A refusal names at most this many missing dependencies, because the state remembers tens of thousands of results. */
const maxNamedDependencies = 10;

export function registered(instance: InstanceHeader, created: boolean): CommandResult {
  const { registration, status, registeredAtMs, leaseId, revision } = instance;
  const { id, name, version, ttl } = registration;
  return {
    type: 'registered',
    result: {
      id,
      name,
      version,
      status,
      registered_at: formatTimestamp(registeredAtMs),
      lease_id: leaseId,
      heartbeat_interval: ttl.heartbeat_interval,
      heartbeat_timeout: ttl.unhealthy_after,
      revision,
      created,
    },
  };
}

export const notListed: CommandRefusal = { type: 'refused', code: 'service_not_found' };

export function leaseMismatch({ leaseId }: Instance): CommandRefusal {
  return { type: 'refused', code: 'lease_mismatch', details: { current_lease_id: leaseId } };
}

export function missingDependencies(all: readonly string[]): CommandRefusal {
  const named = all.slice(0, maxNamedDependencies);
  const more = all.length - named.length || undefined;
  return { type: 'refused', code: 'dependency_not_found', details: { missing_dependencies: named }, more };
}
