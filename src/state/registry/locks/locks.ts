/**
 * A lock belongs to a lease. A claim on a lock and a session of Consul's API are leases without an instance. They take
 * their ids from the same counter as the leases of instances, the `heartbeats` command renews them, and the `expire`
 * command ends them by the lease clock. An outage, an election or overload therefore never shortens them, and a restart
 * of the whole cluster gives each of them its whole time again. The leader waits 250 ms longer before it ends such a
 * lease, because the lease clock moves in ticks, and a renewal can be stamped up to one tick too early.
 *
 * One log entry ends a lease and hands its locks on. A lock is a queue of claims in the order of their lease ids, and
 * only the first claim can hold it. Each grant takes its fencing token from the counter of the lease ids, which also
 * grows across a restore. A revoked claim keeps its place but can no longer be renewed, so the next claim gets the lock
 * only when the holder has released it or has had time to stop. Claims and sessions take no revision and cause no
 * event. Instead, the state tells the member which claims, sessions and keys an entry has changed, and the member wakes
 * the requests that wait for them.
 *
 * A restore ends all claims, sessions and leaderships of the backup. The backup does not know who was granted a lock
 * after it was saved, and that holder may still run. So the first log entry of the restored cluster begins a lease of
 * 30 s that cannot be renewed, and nothing is granted until that lease ends. A holder that the backup does know blocks its
 * own lock for its whole ttl: a claim stays in its queue as a revoked one, the keys of a session get a lock delay, and a
 * leader gets a handover.
 *
 * As with keys, each command for a claim or a session carries its quota. Under load, a write that frees a lock goes
 * before new claims, but never before an earlier write for its own claim or session. It also passes the limit on the
 * rate of writes while the lock is held, and all members learn of its commit at once. `src/member/log/command-rules.ts`
 * has these rules for each command.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { LeaseCommand, LeaseResult } from '../../../shared/replicated/locks/lease-commands.ts';
import type { ExpiryItem, RenewedLease } from '../../../shared/replicated/machine.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import type { KeyStore } from '../keys/key-store.ts';
import type { LockRules } from '../keys/key-transaction.ts';
import { type BareLease, BareLeases, type Counters, isRenewable } from './bare-leases.ts';
import { ClaimTable } from './claim-table.ts';
import { SessionTable } from './session-table.ts';

/** After a restore, nothing is granted for this long on the lease clock, because a holder from after the backup may still run. */
export const restorePauseMs = 30_000;

/** The result of a renewal reports this life for a session that has no TTL. */
const maxLifeMs = 86_400_000;

/**
 * The leases without an instance, and the locks that belong to them. Like the leases of instances, they are renewed by
 * `heartbeats` and ended by `expire`. The entry that ends a lease also hands its locks on.
 */
export class Locks implements LockRules {
  readonly leases: BareLeases;
  readonly claims: ClaimTable;
  readonly sessions: SessionTable;
  readonly #counters: Counters;
  #isPaused = false;

  constructor(counters: Counters, keys: KeyStore, catalog: ReadonlyCatalog) {
    this.#counters = counters;
    this.leases = new BareLeases(counters);
    this.claims = new ClaimTable(this.leases, counters, this);
    this.sessions = new SessionTable(this.leases, counters, keys, catalog);
  }

  /** Whether the pause after a restore is still running. No lock may be granted, and no leader elected, during it. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Returns a new fencing token. Tokens share the counter of the lease ids, which also grows across a restore. */
  nextToken(): number {
    return this.#counters.nextLeaseId++;
  }

  get leaseMs(): number {
    return this.#counters.leaseMs;
  }

  hasSession(id: string): boolean {
    return this.sessions.find(id) !== undefined;
  }

  *execute(command: Exclude<LeaseCommand, { type: 'revoke-lock' }>): Sliced<LeaseResult> {
    switch (command.type) {
      case 'claim-lock':
        return this.claims.claim(command);
      case 'create-session':
        return this.sessions.create(command);
      case 'release-claim':
      case 'destroy-session': {
        const lease = command.type === 'release-claim' ? this.claims.find(command) : this.sessions.find(command.id);
        if (lease) yield* this.#ending(lease);
        return { type: 'lease-ended', existed: lease !== undefined };
      }
    }
  }

  /** Returns `null` if the lease has ended or cannot be renewed. */
  renew(leaseId: number): RenewedLease | null {
    const lease = this.leases.get(leaseId);
    if (!lease || !isRenewable(lease)) return null;
    this.leases.restart(lease);
    const life = (lease.lifeMs ?? maxLifeMs) / 1_000;
    // Consul's clients renew at half of the TTL, and a session lives for twice its TTL.
    const interval = life / (lease.kind === 'session' ? 4 : 3);
    const ttl = { heartbeat_interval: interval, unhealthy_after: life, remove_after: life };
    return { status: 'up', lastHeartbeatMs: this.#counters.wallMs, ttl };
  }

  /** The expiry is void if a renewal was applied after the leader decided on it. */
  *expiring({ leaseId, heartbeatIndex }: ExpiryItem): Sliced<void> {
    const lease = this.leases.get(leaseId);
    if (lease?.renewedIndex === heartbeatIndex) yield* this.#ending(lease);
  }

  /** Restarts all leases after a cold start, because their holders could not renew them while the cluster was down. */
  *restarting(): Sliced<void> {
    for (const lease of this.leases.all()) {
      this.leases.restart(lease);
      if (slice.isOver()) yield;
    }
  }

  /** Takes all locks from the holders in a restored backup, and begins the pause. */
  *pausing(): Sliced<void> {
    // The pause begins first, so that the end of one claim does not grant the lock to the next.
    this.#isPaused = true;
    for (const lease of this.leases.all()) {
      if (lease.kind === 'pause') this.leases.delete(lease.leaseId);
      else if (!this.#counters.has.restoredHolders) yield* this.#ending(lease);
      else if (lease.kind === 'session') yield* this.sessions.ending(lease, true);
      else if (lease.lifeMs > restorePauseMs) this.claims.keepRestored(lease);
      else this.claims.end(lease);
      yield;
    }
    this.leases.begin({ kind: 'pause', ...this.leases.newTimes(), lifeMs: restorePauseMs });
  }

  /** Fills empty tables from a snapshot. */
  *restoring(leases: readonly BareLease[]): Sliced<void> {
    let lastId = 0;
    for (const lease of leases) {
      if (lease.leaseId <= lastId || lease.leaseId >= this.#counters.nextLeaseId)
        throw new Error(`The snapshot is damaged: lease ${lease.leaseId} is a duplicate or is out of order.`);
      lastId = lease.leaseId;
      this.leases.put(lease);
      if (lease.kind === 'claim') this.claims.index(lease);
      else if (lease.kind === 'session') this.sessions.add(lease);
      else this.#isPaused = true;
      if (slice.isOver()) yield;
    }
  }

  *#ending(lease: BareLease): Sliced<void> {
    if (lease.kind === 'claim') this.claims.end(lease);
    else if (lease.kind === 'session') yield* this.sessions.ending(lease);
    else {
      this.leases.delete(lease.leaseId);
      this.#isPaused = false;
      for (const waiting of this.leases.all()) {
        if (waiting.kind === 'claim') this.claims.grant(waiting);
        yield;
      }
    }
  }
}
