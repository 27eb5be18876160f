import type { CommandResult, RenewedLease } from '../../model/machine.ts';
import type { HeartbeatTarget, Status } from '../../model/records.ts';
import type { NodeId } from '../../raft/types.ts';
import type { LeaseLookup, RenewalResult, RenewalsResponse } from '../../transport/renewal-messages.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { Replica } from '../log/replica.ts';
import { isUpToDate } from '../log/replicated-log.ts';

/** A write to the disk that takes this long opens the bypass. */
const slowWriteMs = 200;

/** The bypass stays open for this long, so that it need not wait for each slow write anew. */
const openForMs = 5_000;

/** A lookup without a response finds nothing after this time. */
const lookupTimeoutMs = 1_000;

const maxLookupsPerTick = 1_000;

type Log = Pick<Replica, 'calls' | 'writeAgeMs' | 'caughtUpAtMs' | 'appliedIndex'>;

interface Load {
  written(result: CommandResult, durationMs: number): void;
}

interface PendingLookup {
  readonly lookup: LeaseLookup;
  readonly deadlineMs: number;
  isSent: boolean;
  resolve(leaseId: number | null): void;
}

/**
 * Lets a follower serve heartbeats without waiting for its own slow disk. A member applies only the entries that it has
 * stored, but a heartbeat has taken effect once a majority has stored it. So the follower asks the leader for the
 * results of its heartbeats, and for the leases that it does not know yet.
 *
 * Only a committed result ends the wait of a heartbeat. If the leader has none, because the whole cluster is slow, the
 * heartbeat still slows the lease clock.
 */
export class DiskBypass {
  readonly #context: MemberContext;
  readonly #log: Log;
  readonly #load: Load;
  readonly #lookups = new Map<string, PendingLookup>();
  #openUntilMs = Number.NEGATIVE_INFINITY;
  /** The greatest log index whose result came from the leader. */
  #resultIndex = 0;

  constructor(context: MemberContext, log: Log, load: Load) {
    this.#context = context;
    this.#log = log;
    this.#load = load;
  }

  /** The leader to ask; `null` while the bypass is closed. */
  get #leader(): NodeId | null {
    const { role, leaderId } = this.#context.standing;
    return role === 'follower' && this.#context.nowMs() < this.#openUntilMs ? leaderId : null;
  }

  get isOpen(): boolean {
    return this.#leader !== null;
  }

  /** Whether a caller has got the result of a renewal that this member's state does not show yet. */
  get isAheadOfState(): boolean {
    return this.#resultIndex > this.#log.appliedIndex;
  }

  /** Returns the `renewableLease` in the leader's state. `null` is no proof that there is no such lease. */
  find({ name, id, lease_id }: HeartbeatTarget, environments: readonly string[] | undefined): Promise<number | null> {
    // The id is random, so that a response to an earlier process of this member cannot match.
    const lookupId = this.#context.environment.random.hex(16);
    const lookup = { lookupId, name, id, leaseId: lease_id, limit: environments ? { environments } : null };
    const deadlineMs = this.#context.nowMs() + lookupTimeoutMs;
    return new Promise((resolve) => this.#lookups.set(lookupId, { lookup, deadlineMs, isSent: false, resolve }));
  }

  tick(): void {
    const nowMs = this.#context.nowMs();
    const { writeAgeMs, caughtUpAtMs, calls } = this.#log;
    // A member that stores a snapshot from the leader is behind although it does not write to its log.
    const isBehind = caughtUpAtMs !== null && !isUpToDate(caughtUpAtMs, nowMs);
    if (writeAgeMs >= slowWriteMs || isBehind) this.#openUntilMs = nowMs + openForMs;
    for (const [lookupId, { deadlineMs }] of this.#lookups) if (nowMs >= deadlineMs) this.#found(lookupId, null);
    const leader = this.#leader;
    if (leader === null) return;
    const unsent = [...this.#lookups.values()].filter(({ isSent }) => !isSent).slice(0, maxLookupsPerTick);
    for (const pending of unsent) pending.isSent = true;
    const lookups = unsent.map(({ lookup }) => lookup);
    const requestIds = calls.sentHeartbeats().map(({ requestId }) => requestId);
    if (requestIds.length > 0 || lookups.length > 0)
      this.#context.send(leader, { type: 'renewals-request', requestIds, lookups });
  }

  receive({ results, found }: RenewalsResponse): void {
    const { calls } = this.#log;
    for (const sent of calls.sentHeartbeats()) {
      const result = results.find(({ requestId }) => requestId === sent.requestId);
      if (!result) continue;
      this.#resultIndex = Math.max(this.#resultIndex, result.index);
      const renewed: CommandResult = { type: 'heartbeats', leases: leasesOf(result) };
      const durationMs = calls.applied({ ...sent, result: renewed });
      if (durationMs !== null) this.#load.written(renewed, durationMs);
    }
    for (const { lookupId, leaseId } of found) this.#found(lookupId, leaseId === 0 ? null : leaseId);
  }

  #found(lookupId: string, leaseId: number | null): void {
    this.#lookups.get(lookupId)?.resolve(leaseId);
    this.#lookups.delete(lookupId);
  }

  /** Ends the waiting lookups, because this member stops. */
  close(): void {
    this.#openUntilMs = Number.NEGATIVE_INFINITY;
    for (const lookupId of this.#lookups.keys()) this.#found(lookupId, null);
  }
}

function leasesOf({ outcomes, outcomeNumbers }: RenewalResult): (RenewedLease | null)[] {
  const leases = outcomes.map(({ status, heartbeatInterval, unhealthyAfter, removeAfter, ...lease }) => ({
    ...lease,
    status: status as Status,
    ttl: { heartbeat_interval: heartbeatInterval, unhealthy_after: unhealthyAfter, remove_after: removeAfter },
  }));
  return outcomeNumbers.map((number) => leases[number - 1] ?? null);
}
