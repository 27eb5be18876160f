import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { Session } from '../../../shared/replicated/keys/sessions.ts';
import type { ClaimName } from '../../../shared/replicated/locks/lease-commands.ts';
import type { LockKey } from '../../../shared/replicated/locks/locks.ts';

/** The counters and clocks of the state machine that leases use. */
export interface Counters {
  nextLeaseId: number;
  readonly has: Capabilities;
  readonly entryIndex: number;
  readonly wallMs: number;
  readonly leaseMs: number;
}

interface Times {
  readonly leaseId: number;
  /** How long the lease lasts after `renewedAtMs`. With `null`, it never expires. */
  readonly lifeMs: number | null;
  /** The lease clock at the last renewal or cold start. */
  readonly renewedAtMs: number;
  /** The log index of the last renewal. An expiry that names an older index is ignored. */
  readonly renewedIndex: number;
}

export interface SessionLease extends Times {
  readonly kind: 'session';
  readonly session: Session;
}

export interface ClaimLease extends Times, LockKey, ClaimName {
  readonly kind: 'claim';
  readonly lifeMs: number;
  readonly owner: string;
  /** The node with whose token the claim was made. */
  readonly node?: string;
  /** Only the claim that has the lock has a grant. `sinceMs` is the leader's wall clock. */
  readonly grant?: { readonly token: number; readonly sinceMs: number };
  readonly revoked?: true;
  readonly revokedBy?: string;
  /** The claim is from a restored backup. It is revoked, and only keeps the lock from others while its client may work. */
  readonly isRestored?: true;
}

/** Stands for all holders that a restored backup does not know. Nothing is granted until this lease ends. */
export interface PauseLease extends Times {
  readonly kind: 'pause';
}

/** A lease without an instance. The objects are immutable, so a snapshot needs no copy of them. */
export type BareLease = SessionLease | ClaimLease | PauseLease;

/** What an entry did to leases without an instance. Renewals are not reported. */
export type LockChange =
  | { readonly type: 'lease-begun'; readonly lease: BareLease }
  /** The claim was granted or revoked, or has ended. */
  | ({ readonly type: 'claim' } & ClaimName)
  /** The session was created or has ended. */
  | { readonly type: 'session'; readonly id: string }
  /** The key was released or deleted because its session has ended. */
  | { readonly type: 'key'; readonly key: string };

export function isRenewable(lease: BareLease): boolean {
  return lease.kind === 'session' || (lease.kind === 'claim' && !lease.revoked);
}

/** The separator sorts before all characters of a name, so these texts sort by name and then by environment. */
export function textOfLock({ name, environment }: LockKey): string {
  return `${name} ${environment ?? ''}`;
}

/** All leases without an instance, by ascending lease id. */
export class BareLeases {
  /** The changes of the current entry that the member has not taken yet. */
  changes: LockChange[] = [];
  readonly #leases = new Map<number, BareLease>();
  readonly #counters: Counters;

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  get size(): number {
    return this.#leases.size;
  }

  get(leaseId: number): BareLease | undefined {
    return this.#leases.get(leaseId);
  }

  /** The iteration may continue after a change, and yields new leases last. */
  all(): IterableIterator<BareLease> {
    return this.#leases.values();
  }

  /** Takes a lease id, and returns the times of a lease that begins with the current entry. */
  newTimes(): Omit<Times, 'lifeMs'> {
    const { leaseMs: renewedAtMs, entryIndex: renewedIndex } = this.#counters;
    return { leaseId: this.#counters.nextLeaseId++, renewedAtMs, renewedIndex };
  }

  begin(lease: BareLease): void {
    this.put(lease);
    this.changes.push({ type: 'lease-begun', lease });
  }

  /** Stores the next version of a lease, or a lease from a snapshot. */
  put(lease: BareLease): void {
    this.#leases.set(lease.leaseId, lease);
  }

  /** Gives the lease its whole life again, from the current entry on. */
  restart(lease: BareLease): void {
    this.put({ ...lease, renewedAtMs: this.#counters.leaseMs, renewedIndex: this.#counters.entryIndex });
  }

  delete(leaseId: number): void {
    this.#leases.delete(leaseId);
  }
}
