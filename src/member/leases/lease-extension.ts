import type { DelayedLease } from '../../shared/model/gateway.ts';
import { slackMs } from '../../shared/model/leases/heartbeat-delays.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { positionOfTtl } from '../../state/registry/check-states.ts';
import { deadline } from '../../state/registry/leases.ts';

const minWaitMs = 250;

export interface Extension {
  readonly renews: boolean;
  /** The time until the gateway should ask for another extension; 0 if it should not ask again. */
  readonly askAgainMs: number;
}

/**
 * Decides whether a lease is renewed because its heartbeats may be waiting in a gateway. In effect, the lease ages by
 * the gateway's clock, which stops while the gateway is overloaded. An extension never changes an instance's status to
 * `up`.
 * @param leaseMs the current time on the lease clock
 */
export function extensionOf(instance: InstanceHeader | undefined, delayed: DelayedLease, leaseMs: number): Extension {
  const next = instance && isRenewed(instance) ? deadline(instance) : undefined;
  if (!instance || next?.to !== 'unhealthy' || delayed.silent_ms >= next.minMs) return { renews: false, askAgainMs: 0 };
  const leftMs = next.atLeaseMs - leaseMs;
  const halfMs = next.minMs / 2;
  // A renewal restarts the whole lease. After only a short delay, that would just keep a dead instance listed twice as
  // long.
  const isDelayed = delayed.delay_ms >= slackMs(instance.registration.ttl) / 4;
  const renews = isDelayed && leftMs <= halfMs && leftMs < next.minMs - delayed.silent_ms;
  return { renews, askAgainMs: Math.ceil(Math.max(minWaitMs, renews ? halfMs : leftMs - halfMs)) };
}

/** Returns whether the heartbeats of an instance are known to arrive. After a restart of the cluster, they are not. */
export function isRenewed({ status, checks, registration }: InstanceHeader): boolean {
  return checks ? checks[positionOfTtl(registration)]?.status === 'passing' : status === 'up';
}
