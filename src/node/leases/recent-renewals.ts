import type { RenewedLease } from '../../model/machine.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import type { RenewalResult, RenewalsRequest } from '../../transport/renewal-messages.ts';
import type { MemberContext } from '../context/member-context.ts';
import { renewableLease } from './renewable-lease.ts';

interface Renewal {
  readonly index: number;
  readonly appliedMs: number;
  readonly leases: readonly (RenewedLease | null)[];
}

/** The leader's side of `DiskBypass`. It keeps the results of heartbeats until all members have stored their entries. */
export class RecentRenewals {
  readonly #context: MemberContext;
  /** The results by request id, the oldest first. */
  readonly #renewals = new Map<string, Renewal>();

  constructor(context: MemberContext) {
    this.#context = context;
  }

  applied(requestId: string, index: number, leases: Renewal['leases']): void {
    if (this.#context.standing.role !== 'leader' || this.#renewals.has(requestId)) return;
    this.#renewals.set(requestId, { index, appliedMs: this.#context.nowMs(), leases });
  }

  tick({ progress }: RaftStatus): void {
    const storedIndex = Math.min(...progress.map(({ matchIndex }) => matchIndex));
    const oldestMs = this.#context.nowMs() - this.#context.settings.requestTimeoutMs;
    for (const [requestId, { index, appliedMs }] of this.#renewals) {
      if (index > storedIndex && appliedMs > oldestMs) return;
      this.#renewals.delete(requestId);
    }
  }

  respond(to: NodeId, { requestIds, lookups }: RenewalsRequest): void {
    const results = requestIds.flatMap((requestId) => {
      const renewal = this.#renewals.get(requestId);
      // The follower asks in every tick, and further copies of a large result could fill a slow link.
      this.#renewals.delete(requestId);
      return renewal ? [resultOf(requestId, renewal)] : [];
    });
    const found = lookups.map(({ lookupId, name, id, leaseId, limit }) => ({
      lookupId,
      leaseId: renewableLease(this.#context.state, { name, id, lease_id: leaseId }, limit?.environments) ?? 0,
    }));
    if (results.length > 0 || found.length > 0) this.#context.send(to, { type: 'renewals-response', results, found });
  }
}

function resultOf(requestId: string, { index, leases }: Renewal): RenewalResult {
  const distinct = [...new Set(leases)].filter((lease) => lease !== null);
  const numbers = new Map<RenewedLease | null, number>(distinct.map((lease, position) => [lease, position + 1]));
  const outcomes = distinct.map(({ ttl, ...lease }) => ({
    ...lease,
    heartbeatInterval: ttl.heartbeat_interval,
    unhealthyAfter: ttl.unhealthy_after,
    removeAfter: ttl.remove_after,
  }));
  return { requestId, index, outcomes, outcomeNumbers: leases.map((lease) => numbers.get(lease) ?? 0) };
}
