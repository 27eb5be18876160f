import { invalidField } from '../replicated/errors.ts';
import type { Ttl } from '../replicated/records.ts';

/** The defaults and bounds for lease times that the operator has configured, in seconds. */
export interface TtlPolicy {
  readonly heartbeatIntervalSeconds: number;
  readonly unhealthyAfterSeconds: number;
  readonly removeAfterSeconds: number;
  /** Every lease time that an instance requests must be between this minimum and `maximumSeconds`. */
  readonly minimumSeconds: number;
  readonly maximumSeconds: number;
}

export const defaultTtlPolicy: TtlPolicy = {
  heartbeatIntervalSeconds: 10,
  unhealthyAfterSeconds: 30,
  removeAfterSeconds: 60,
  minimumSeconds: 1,
  maximumSeconds: 86_400,
};

/**
 * Validates the lease times that an instance requests, and fills in the defaults for the missing times.
 * @throws RegistryError `validation_error` that names the field
 */
export function completeTtl(asked: Partial<Ttl>, policy: TtlPolicy): Ttl {
  const complete: Ttl = {
    heartbeat_interval: asked.heartbeat_interval ?? policy.heartbeatIntervalSeconds,
    unhealthy_after: asked.unhealthy_after ?? policy.unhealthyAfterSeconds,
    remove_after: asked.remove_after ?? policy.removeAfterSeconds,
  };
  for (const [key, value] of Object.entries(asked)) {
    if (value === undefined || (value >= policy.minimumSeconds && value <= policy.maximumSeconds)) continue;
    throw invalidField(
      `ttl.${key}`,
      `ttl.${key} must be between ${policy.minimumSeconds} and ${policy.maximumSeconds} seconds.`,
      value,
    );
  }
  const { heartbeat_interval, unhealthy_after, remove_after } = complete;
  if (heartbeat_interval >= unhealthy_after || unhealthy_after >= remove_after) {
    throw invalidField(
      'ttl',
      `ttl must satisfy heartbeat_interval < unhealthy_after < remove_after. With the defaults of the cluster the values are ${heartbeat_interval}, ${unhealthy_after} and ${remove_after}.`,
      complete,
    );
  }
  return complete;
}
