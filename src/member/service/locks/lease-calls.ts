import { harmlessDelayMs } from '../../../shared/model/leases/heartbeat-delays.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { BareLease } from '../../../state/registry/locks/bare-leases.ts';
import type { MemberContext } from '../../context/member-context.ts';
import type { Readiness } from '../readiness.ts';
import { type WriteParts, Writes } from '../writes/writes.ts';

/** A client that a quota has refused is told to try again after this time. */
export const retryAfterSeconds = 10;

/** Sends the writes and the renewals of claims or of sessions to the log. Both are leases without an instance. */
export class LeaseCalls {
  readonly writes: Writes;
  readonly readiness: Readiness;
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  /** The leases that the backlog attributes to a client of this member, by the text that names their claim or session. */
  readonly #attributed = new Map<string, number>();
  /** The leases that are being renewed although their request exceeded a limit. */
  readonly #overLimit = new Set<number>();

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.writes = new Writes(context, parts);
    this.readiness = this.writes.readiness;
  }

  /**
   * Finds a lease for a request. This member may lag behind, so it catches up before it reports that the lease does not
   * exist, or that the caller may not use it.
   * @param find returns the lease in the current state, and throws if the caller may not use it
   */
  async find<Lease>(find: () => Lease | undefined, options: ServedOptions): Promise<Lease | undefined> {
    try {
      const lease = find();
      if (lease) return lease;
    } catch {
      // The second attempt throws the same error if it still applies.
    }
    if (options.overLimit) throw options.overLimit;
    await this.readiness.catchUp(options);
    return find();
  }

  /**
   * Renews a lease among the heartbeats of the instances. When the promise resolves, this member has applied the renewal.
   * A request that exceeds a limit of the API still renews its lease, unless another such request is doing that.
   * @param name the text that `changed` gets for this lease
   * @returns false if the lease has ended or cannot be renewed
   */
  async renew(name: string, { leaseId, lifeMs }: BareLease, options: ServedOptions): Promise<boolean> {
    const { client = '', overLimit } = options;
    if (overLimit && this.#overLimit.has(leaseId)) throw overLimit;
    if (overLimit) this.#overLimit.add(leaseId);
    try {
      if (!this.readiness.isServing) await this.readiness.untilServing(options);
      const { state, scheduler } = this.#context;
      if (!state.bareLeases.get(leaseId)) return false;
      this.#attributed.set(name, leaseId);
      scheduler.backlog.renewed(leaseId, client);
      const life = (lifeMs ?? Number.MAX_SAFE_INTEGER) / 1_000;
      const harmlessMs = harmlessDelayMs({ heartbeat_interval: life / 3, unhealthy_after: life, remove_after: life });
      const [renewed] = await this.#parts.log.renew([leaseId], client, harmlessMs);
      return Boolean(renewed);
    } finally {
      if (overLimit) this.#overLimit.delete(leaseId);
    }
  }

  /** Lets the backlog forget a lease that has ended. Call it after each change of a claim or session. */
  changed(name: string): void {
    const leaseId = this.#attributed.get(name);
    if (leaseId === undefined || this.#context.state.bareLeases.get(leaseId)) return;
    this.#attributed.delete(name);
    this.#context.scheduler.backlog.ended(leaseId);
  }

  /** Call this when a snapshot has replaced the state. The backlog then forgets all leases. */
  restored(): void {
    this.#attributed.clear();
  }
}
