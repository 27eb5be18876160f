import { isWorthAnother } from '../../client/calls/call-errors.ts';
import type { Clock } from '../../shared/base/clock.ts';
import type { Backlog } from '../../shared/base/runtime/backlog.ts';
import type { ExtendLeasesResponse } from '../../shared/grpc-messages/gateway-messages.ts';
import { type DelayedLease, maxDelayedLeasesPerCall } from '../../shared/model/gateway.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { HeartbeatTarget } from '../../shared/replicated/records.ts';
import type { CallMembers } from './gateway-transport.ts';

/** A shorter delay endangers no lease, so the members do not hear of it. */
const minDelayMs = 500;

const checkEveryMs = 250;

/** After a call has failed, its leases are tried again after this time. */
const retryMs = 1_000;

/** A member that hangs gets half of this time. The call then moves to another member, and later heartbeats follow it. */
const usualTimeoutMs = 2_000;

/**
 * A starved gateway can need seconds just to send a call. A timeout would cancel that call unsent and replace the connection,
 * and each later call would then time out while its connection opens.
 */
const starvedTimeoutMs = 30_000;

/** Ticks are due every 100 ms. After a gap of this length between two of them, the gateway counts as starved for a while. */
const lateTickMs = 250;
const starvedForMs = 5_000;

/** A lease without a heartbeat for this long is forgotten. A lease that lasts longer outlasts a busy gateway anyway. */
const forgetAfterMs = 10 * 60_000;

/** This limits the memory to about 60 MB. Further leases get their heartbeats forwarded, but are not extended. */
const maxLeases = 200_000;

/** Heartbeats that no member has confirmed may name instances that do not exist, so they must leave room for the others. */
const maxLeasesForUnconfirmed = maxLeases / 2;

/** A gateway that is behind cannot wait until a member has accepted a token. Tokens can be long, so it presumes only a few. */
const maxTokensForUnconfirmed = 64;

/** A request with more heartbeats is never postponed, because its call costs little for each of them. */
const maxPostponedOfRequest = 50;

/** A lease counts as new for this long after its first confirmation, because its heartbeats may be ahead of unknown leases. */
const newForMs = 10_000;

const maxMs = 2 ** 31 - 1;

interface Lease {
  /** Stands for the lease in the `Backlog`. It is negative, so that it differs from the lease ids of a member in this process. */
  readonly number: number;
  target: HeartbeatTarget;
  /** The address from which the gateway learned of the lease. */
  readonly client: string;
  /** Whether a member has ever confirmed a heartbeat or a registration of this lease to this gateway. */
  isConfirmed: boolean;
  newUntilMs: number;
  /** When its last heartbeat arrived, in the time that the backlog has earned. */
  seenAtServedMs: number;
  /** The time since this moment on the monotonic clock is either silence of the instance, or delay in the gateway. */
  sinceMs: number;
  /** Whether a heartbeat has arrived that no member has confirmed yet. */
  isWaiting: boolean;
  /** The number of its heartbeats that wait for the response of a member. The instance is not silent meanwhile. */
  inFlight: number;
  askAtMs: number;
}

/**
 * Slows the lease clock for the leases of one gateway, while their heartbeats may wait in that gateway (docs/failures-reference.md).
 *
 * The gateway measures its progress with a `Backlog`, as a member does. It remembers the leases whose heartbeats it has received.
 * When it falls behind, it tells the members for how long each lease has been silent by that slow clock, and the members renew
 * the leases that would otherwise expire too early. The leases of other clients are not affected.
 */
export class LeaseGuard {
  readonly #backlog: Backlog;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #call: CallMembers;
  /** An extension needs the same right as a heartbeat, so the leases are kept by the token of their heartbeats. */
  readonly #byToken = new Map<string | undefined, Map<string, Lease>>();
  #size = 0;
  #lastNumber = 0;
  #checkedAtMs = 0;
  #tickedAtMs = 0;
  #starvedUntilMs = 0;

  constructor(backlog: Backlog, clock: Pick<Clock, 'monotonicMs'>, call: CallMembers) {
    this.#backlog = backlog;
    this.#clock = clock;
    this.#call = call;
  }

  /**
   * Notes that a heartbeat has arrived, even if the gateway cannot forward it.
   * @param behindSinceMs if the gateway is behind, the time since which the heartbeat may have waited unread
   */
  seen(target: HeartbeatTarget, options: ServedOptions, behindSinceMs?: number): void {
    const { authToken, client = '' } = options;
    if (behindSinceMs !== undefined && this.#byToken.size < maxTokensForUnconfirmed && !this.#byToken.has(authToken))
      this.#byToken.set(authToken, new Map());
    // A gateway that is starved from its start may never see a response, because its clients give up first.
    const leases = this.#byToken.get(authToken);
    if (leases && !leases.has(keyOf(target)) && this.#size < maxLeasesForUnconfirmed)
      this.#add(leases, target, client, behindSinceMs);
    const lease = this.#leaseOf(target, options);
    if (!lease) return;
    const { servedMs } = this.#backlog;
    // The usual pause before a heartbeat is no delay. The pauses after an unconfirmed heartbeat are.
    if (!lease.isWaiting) lease.sinceMs += servedMs - lease.seenAtServedMs;
    lease.isWaiting = true;
    lease.seenAtServedMs = servedMs;
  }

  /**
   * Returns whether these heartbeats, which `seen` has noted, may wait while the gateway reads others. Only the heartbeats
   * of new, protected leases may. The only request with a token gains nothing by waiting, because its extension needs a call too.
   */
  mayPostpone(targets: readonly HeartbeatTarget[], options: ServedOptions): boolean {
    const leasesOfToken = this.#byToken.get(options.authToken)?.size ?? 0;
    if (targets.length > maxPostponedOfRequest || leasesOfToken <= targets.length) return false;
    const nowMs = this.#clock.monotonicMs();
    return targets.every((target) => nowMs < (this.#leaseOf(target, options)?.newUntilMs ?? 0));
  }

  /** Waits for the members' response to these heartbeats. A member that hangs delays them as a busy gateway does. */
  async forwarding<T>(targets: readonly HeartbeatTarget[], options: ServedOptions, response: Promise<T>): Promise<T> {
    const leases = targets.flatMap((target) => this.#leaseOf(target, options) ?? []);
    for (const lease of leases) lease.inFlight++;
    let hasResponse = true;
    try {
      return await response;
    } catch (error) {
      hasResponse = error instanceof RegistryError && !isWorthAnother(error);
      throw error;
    } finally {
      for (const lease of leases) {
        // If the response confirms the lease, `renewed` adds it again.
        if (hasResponse && !lease.isConfirmed && this.#leaseOf(lease.target, options) === lease)
          this.ended(lease.target, options);
        lease.inFlight--;
        lease.seenAtServedMs = this.#backlog.servedMs;
      }
    }
  }

  /** A heartbeat with another lease id comes from another process, and says nothing about this lease. */
  #leaseOf(target: HeartbeatTarget, { authToken }: ServedOptions): Lease | undefined {
    const lease = this.#byToken.get(authToken)?.get(keyOf(target));
    const [known, given] = [lease?.target.lease_id, target.lease_id];
    return known === undefined || given === undefined || known === given ? lease : undefined;
  }

  /** Notes that a member has confirmed a heartbeat or a registration. */
  renewed(target: HeartbeatTarget, { authToken, client = '' }: ServedOptions): void {
    const leases = this.#byToken.get(authToken) ?? new Map<string, Lease>();
    let lease = leases.get(keyOf(target));
    if (!lease) {
      if (this.#size >= maxLeases) return;
      lease = this.#add(leases, target, client);
      this.#byToken.set(authToken, leases);
    }
    lease.target = target;
    if (!lease.isConfirmed) lease.newUntilMs = this.#clock.monotonicMs() + newForMs;
    lease.isConfirmed = true;
    lease.seenAtServedMs = this.#backlog.servedMs;
    lease.sinceMs = this.#clock.monotonicMs();
    lease.isWaiting = false;
    lease.askAtMs = 0;
    this.#backlog.renewed(lease.number, client);
  }

  #add(
    leases: Map<string, Lease>,
    target: HeartbeatTarget,
    client: string,
    sinceMs = this.#clock.monotonicMs(),
  ): Lease {
    const lease = {
      number: --this.#lastNumber,
      target,
      client,
      isConfirmed: false,
      newUntilMs: Number.POSITIVE_INFINITY,
      seenAtServedMs: this.#backlog.servedMs,
      sinceMs,
      isWaiting: false,
      inFlight: 0,
      askAtMs: 0,
    };
    leases.set(keyOf(target), lease);
    this.#size++;
    return lease;
  }

  ended(target: HeartbeatTarget, { authToken }: ServedOptions): void {
    const leases = this.#byToken.get(authToken);
    if (leases) this.#forget(leases, keyOf(target));
  }

  #forget(leases: Map<string, Lease>, key: string): void {
    const lease = leases.get(key);
    if (!lease) return;
    leases.delete(key);
    this.#size--;
    this.#backlog.ended(lease.number);
  }

  /** Call this after each tick of the backlog. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#tickedAtMs >= lateTickMs) this.#starvedUntilMs = nowMs + starvedForMs;
    this.#tickedAtMs = nowMs;
    if (nowMs - this.#checkedAtMs < checkEveryMs) return;
    this.#checkedAtMs = nowMs;
    for (const [authToken, leases] of this.#byToken) {
      const due = this.#dueLeases(leases, nowMs);
      for (let from = 0; from < due.length; from += maxDelayedLeasesPerCall) {
        void this.#extend(authToken, leases, due.slice(from, from + maxDelayedLeasesPerCall), nowMs);
      }
      if (leases.size === 0) this.#byToken.delete(authToken);
    }
  }

  #dueLeases(leases: Map<string, Lease>, nowMs: number): Lease[] {
    const due: Lease[] = [];
    for (const lease of leases.values()) {
      const silentMs = this.#silentMs(lease);
      if (silentMs > forgetAfterMs) this.#forget(leases, keyOf(lease.target));
      else if (lease.askAtMs <= nowMs && nowMs - lease.sinceMs - silentMs >= minDelayMs) due.push(lease);
    }
    return due;
  }

  /** A request that the gateway has discarded under overload may have been a heartbeat of this lease. */
  #silentMs({ seenAtServedMs, inFlight }: Lease): number {
    if (inFlight > 0) return 0;
    return Math.min(this.#backlog.servedMs - seenAtServedMs, this.#backlog.cleanMs);
  }

  async #extend(
    authToken: string | undefined,
    leases: Map<string, Lease>,
    due: readonly Lease[],
    nowMs: number,
  ): Promise<void> {
    const delayed = due.map((lease): DelayedLease => {
      // A call that hangs must not stop the extensions of its leases.
      lease.askAtMs = nowMs + retryMs;
      const silent_ms = Math.floor(this.#silentMs(lease));
      const delay_ms = Math.min(maxMs, Math.floor(nowMs - lease.sinceMs) - silent_ms);
      return { ...lease.target, silent_ms, delay_ms };
    });
    const timeoutMs = nowMs < this.#starvedUntilMs ? starvedTimeoutMs : usualTimeoutMs;
    let waitsMs: readonly number[] = [];
    try {
      waitsMs = (await this.#call<ExtendLeasesResponse>('ExtendLeases', { leases: delayed }, { authToken, timeoutMs }))
        .ask_again_ms;
    } catch (error) {
      if (error instanceof RegistryError && isWorthAnother(error)) return;
      // The token is no longer valid. The next heartbeat adds its lease again.
    }
    for (const [position, lease] of due.entries()) {
      const waitMs = waitsMs[position] ?? 0;
      if (lease.sinceMs > nowMs) continue;
      if (waitMs > 0) lease.askAtMs = nowMs + waitMs;
      else this.#forget(leases, keyOf(lease.target));
      // The member knows the lease and accepts the token, so the backlog may wait for the heartbeats of this lease.
      if (!lease.isConfirmed && leases.get(keyOf(lease.target)) === lease)
        this.#backlog.renewed(lease.number, lease.client);
    }
  }
}

function keyOf({ name, id }: HeartbeatTarget): string {
  return `${name}/${id}`;
}
