import { createHash } from 'node:crypto';
import { lowerBound, SortedKeys } from '../../../shared/replicated/collections/sorted-keys.ts';
import type {
  ClaimLockCommand,
  ClaimName,
  ClaimResult,
  RevokeLockCommand,
} from '../../../shared/replicated/locks/lease-commands.ts';
import {
  type ClaimRecord,
  type LockKey,
  type LockRecord,
  type LocksQuery,
  maxClaims,
  maxClaimsPerLock,
} from '../../../shared/replicated/locks/locks.ts';
import { isForAllOfProduction } from '../../../shared/replicated/queries/tags.ts';
import { formatTimestamp } from '../catalog/views.ts';
import { type BareLeases, type ClaimLease, type Counters, textOfLock } from './bare-leases.ts';

/** The record of a lock names the owners of this many waiting claims. */
const shownOwners = 10;

/** The estimated memory of a claim that is alone in its queue, without its texts. */
const bytesPerClaim = 850;

/** The name and the id count three times, because the keys of the indexes contain them too. */
function memoryOfClaim({
  name,
  claimId,
  owner,
  node = '',
}: Pick<ClaimLease, 'name' | 'claimId' | 'owner' | 'node'>): number {
  return bytesPerClaim + 3 * (name.length + claimId.length) + 2 * owner.length + node.length;
}

const textOfClaim = ({ name, claimId }: ClaimName): string => `${name} ${claimId}`;
const keyOf = ({ name, environment }: LockKey): LockKey => (environment ? { name, environment } : { name });

export interface LocksSelection {
  readonly locks: readonly LockRecord[];
  /** The number of matching locks on all pages. */
  readonly total: number;
  readonly hasMore: boolean;
}

/** Decides when a lock may be granted, and with which fencing token. */
interface Granting {
  readonly isPaused: boolean;
  nextToken(): number;
}

/** Manifest's own locks. A lock is a queue of claims, and only the first claim of a queue can have the grant. */
export class ClaimTable {
  readonly #leases: BareLeases;
  readonly #counters: Counters;
  readonly #granting: Granting;
  /** The lease ids of each lock's claims. They ascend, because that is the order in which the claims arrived. */
  readonly #queues = new Map<string, number[]>();
  readonly #sorted = new SortedKeys();
  readonly #leaseIds = new Map<string, number>();
  #bytes = 0;

  constructor(leases: BareLeases, counters: Counters, granting: Granting) {
    this.#leases = leases;
    this.#counters = counters;
    this.#granting = granting;
  }

  get used(): { readonly locks: number; readonly claims: number; readonly bytes: number } {
    return { locks: this.#queues.size, claims: this.#leaseIds.size, bytes: this.#bytes };
  }

  find(claim: ClaimName): ClaimLease | undefined {
    return this.#at(this.#leaseIds.get(textOfClaim(claim)));
  }

  /** Returns the claim as its client sees it, or `undefined` if it has ended. */
  record(claim: ClaimName): ClaimRecord | undefined {
    const lease = this.find(claim);
    return lease && this.#recordOf(lease);
  }

  lock(key: LockKey): LockRecord | undefined {
    return this.#lockOf(textOfLock(key));
  }

  /** Returns a page of locks, sorted by name and environment. @param after the last lock of the previous page */
  page(query: Omit<LocksQuery, 'limit' | 'cursor'>, limit: number, after?: LockKey): LocksSelection {
    const { name, environment } = query;
    const all = this.#sorted.all();
    const named = name === undefined ? all : all.slice(lowerBound(all, `${name} `), lowerBound(all, `${name}!`));
    const endings = isForAllOfProduction(query) ? [` ${environment}`, ' '] : [` ${environment}`];
    const isWanted = (text: string): boolean => endings.some((ending) => text.endsWith(ending));
    const matching = environment === undefined ? named : named.filter(isWanted);
    const begin = after ? lowerBound(matching, `${textOfLock(after)}\0`) : 0;
    const locks = matching.slice(begin, begin + limit).flatMap((text) => this.#listed(text) ?? []);
    return { locks, total: matching.length, hasMore: begin + limit < matching.length };
  }

  /** Adds the holder's node, which decides whether the token of a node may revoke the lock. */
  #listed(text: string): LockRecord | undefined {
    const lock = this.#lockOf(text);
    const node = this.#at(this.#queues.get(text)?.[0])?.node;
    return lock?.holder && node ? { ...lock, holder: { ...lock.holder, node } } : lock;
  }

  claim(command: ClaimLockCommand): ClaimResult {
    const existing = this.find(command);
    if (existing) {
      if (existing.environment !== command.environment) return { type: 'claim', outcome: 'other-environment' };
      if (!existing.revoked) this.#leases.restart(existing);
      return { type: 'claim', outcome: 'done', claim: this.#recordOf(existing) };
    }
    const { claimId, owner, ttl } = command;
    const ahead = this.#queues.get(textOfLock(command))?.length ?? 0;
    if (!command.queue && (ahead > 0 || this.#granting.isPaused)) {
      const claim: ClaimRecord = { ...keyOf(command), state: 'refused', ahead, ...this.#holderOf(command), ttl };
      return { type: 'claim', outcome: 'done', claim };
    }
    if (ahead >= maxClaimsPerLock) return { type: 'claim', outcome: 'full', limit: 'queue' };
    if (this.#leaseIds.size >= maxClaims) return { type: 'claim', outcome: 'full', limit: 'count' };
    const ofNode = command.onNode && { node: command.onNode.node };
    if (this.#bytes + memoryOfClaim({ ...command, ...ofNode }) > command.maxBytes)
      return { type: 'claim', outcome: 'full', limit: 'bytes' };
    const times = { ...this.#leases.newTimes(), lifeMs: ttl * 1_000 };
    const lease: ClaimLease = { kind: 'claim', ...times, ...keyOf(command), claimId, owner, ...ofNode };
    this.#leases.begin(lease);
    this.index(lease);
    this.grant(lease);
    return { type: 'claim', outcome: 'done', claim: this.#recordOf(this.#at(lease.leaseId) ?? lease) };
  }

  /** The holder keeps its place until it releases the claim or its lease ends, because it may still be working. */
  revoke({ fencingToken, actor, ...key }: RevokeLockCommand): LockRecord | null {
    const first = this.firstOf(key);
    if (fencingToken !== undefined && fencingToken !== first?.grant?.token) return null;
    if (first?.isRestored) return this.#endRestored(key);
    if (!first?.grant) return null;
    if (!first.revoked) this.#change({ ...first, revoked: true, ...(actor && { revokedBy: actor }) });
    return this.lock(key) ?? null;
  }

  /** The claims of a backup are revoked already, so a revocation says that their clients have stopped. Returns the lock as it was. */
  #endRestored(key: LockKey): LockRecord | null {
    const before = this.lock(key) ?? null;
    // The last claim ends first, so that no claim gets the lock only to lose it.
    for (const leaseId of [...(this.#queues.get(textOfLock(key)) ?? [])].reverse()) {
      const lease = this.#at(leaseId);
      if (lease?.isRestored) this.end(lease);
    }
    return before;
  }

  /**
   * Lets a claim of a restored backup block its lock for one more ttl. A waiting claim may have got the lock after the
   * backup. It takes another id, so that a client which still waits finds its claim ended, and joins the queue again.
   */
  keepRestored(lease: ClaimLease): void {
    const keepsId = lease.grant !== undefined || lease.isRestored;
    const claimId = keepsId ? lease.claimId : createHash('sha256').update(lease.claimId).digest('base64url');
    const kept: ClaimLease = { ...lease, claimId, revoked: true, isRestored: true };
    this.#leaseIds.delete(textOfClaim(lease));
    this.#leaseIds.set(textOfClaim(kept), kept.leaseId);
    this.#bytes += memoryOfClaim(kept) - memoryOfClaim(lease);
    this.#leases.restart(kept);
  }

  /** Ends a claim, and hands its lock to the next claim. */
  end(lease: ClaimLease): void {
    const text = textOfLock(lease);
    const queue = this.#queues.get(text) ?? [];
    queue.splice(lowerBound(queue, lease.leaseId), 1);
    if (queue.length === 0) {
      this.#queues.delete(text);
      this.#sorted.delete(text);
    }
    this.#leaseIds.delete(textOfClaim(lease));
    this.#bytes -= memoryOfClaim(lease);
    this.#leases.delete(lease.leaseId);
    this.#leases.changes.push({ type: 'claim', name: lease.name, claimId: lease.claimId });
    this.grant(lease);
  }

  /** Gives a free lock to the first claim in its queue. */
  grant(key: LockKey): void {
    const first = this.firstOf(key);
    if (!first || first.grant || this.#granting.isPaused) return;
    this.#change({ ...first, grant: { token: this.#granting.nextToken(), sinceMs: this.#counters.wallMs } });
  }

  /** Puts a lease at the end of its lock's queue. Its id must be greater than those of all other claims. */
  index(lease: ClaimLease): void {
    const text = textOfLock(lease);
    const queue = this.#queues.get(text);
    if (this.#leaseIds.has(textOfClaim(lease)) || (queue && lease.grant))
      throw new Error(`The snapshot is damaged: the lock '${lease.name}' has a duplicate claim or a second holder.`);
    if (queue) queue.push(lease.leaseId);
    else {
      this.#queues.set(text, [lease.leaseId]);
      this.#sorted.add(text);
    }
    this.#leaseIds.set(textOfClaim(lease), lease.leaseId);
    this.#bytes += memoryOfClaim(lease);
  }

  #change(lease: ClaimLease): void {
    this.#leases.put(lease);
    this.#leases.changes.push({ type: 'claim', name: lease.name, claimId: lease.claimId });
  }

  #at(leaseId: number | undefined): ClaimLease | undefined {
    const lease = leaseId === undefined ? undefined : this.#leases.get(leaseId);
    return lease?.kind === 'claim' ? lease : undefined;
  }

  firstOf(key: LockKey): ClaimLease | undefined {
    return this.#at(this.#queues.get(textOfLock(key))?.[0]);
  }

  #holderOf(key: LockKey): Pick<ClaimRecord, 'holder'> {
    const first = this.firstOf(key);
    return first?.grant ? { holder: first.owner } : {};
  }

  #recordOf(lease: ClaimLease): ClaimRecord {
    const { grant, revoked, revokedBy, leaseId, lifeMs } = lease;
    return {
      ...keyOf(lease),
      state: revoked ? 'revoked' : grant ? 'held' : 'waiting',
      ...(grant && !revoked && { fencing_token: grant.token }),
      ...(revokedBy && { revoked_by: revokedBy }),
      ahead: lowerBound(this.#queues.get(textOfLock(lease)) ?? [], leaseId),
      ...this.#holderOf(lease),
      ttl: lifeMs / 1_000,
    };
  }

  #lockOf(text: string): LockRecord | undefined {
    const queue = this.#queues.get(text) ?? [];
    const first = this.#at(queue[0]);
    if (!first) return undefined;
    const { grant, owner, lifeMs, revoked } = first;
    const holder = grant && {
      owner,
      fencing_token: grant.token,
      since: formatTimestamp(grant.sinceMs),
      ttl: lifeMs / 1_000,
      ...(revoked && { revoked }),
    };
    const holders = holder ? 1 : 0;
    const next = queue.slice(holders, holders + shownOwners).flatMap((leaseId) => this.#at(leaseId)?.owner ?? []);
    return { ...keyOf(first), ...(holder && { holder }), waiting: queue.length - holders, next };
  }
}

export type ReadonlyClaimTable = Pick<ClaimTable, 'used' | 'find' | 'record' | 'lock' | 'page'>;
