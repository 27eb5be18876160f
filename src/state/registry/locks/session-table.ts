/**
 * The end of a session frees its keys in the same log entry. If the session holds more than 64 keys, they are freed in
 * slices, and each slice gets a new index. Otherwise a blocking query that returned between two slices would miss the
 * later keys. The lock delay of each key is a time on the lease clock, and is part of the replicated state. A session
 * that depends on a health check ends in the entry that removes the check or makes it critical.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { type NodeLimited, owningNodeOfSession } from '../../../shared/replicated/access/node-limits.ts';
import { isUnchecked } from '../../../shared/replicated/conditions.ts';
import type { EventHeader } from '../../../shared/replicated/instance-header.ts';
import {
  lockDelayMsOf,
  maxSessions,
  memoryOfSession,
  type Session,
  type SessionCheck,
  type SessionRequest,
} from '../../../shared/replicated/keys/sessions.ts';
import type { CreateSessionCommand, SessionResult } from '../../../shared/replicated/locks/lease-commands.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { OwningNodes } from '../catalog/owning-nodes.ts';
import { isExcused } from '../check-states.ts';
import type { KeyStore } from '../keys/key-store.ts';
import type { BareLeases, Counters, SessionLease } from './bare-leases.ts';
import { LostLocks, maxLostLockBytes } from './lost-locks.ts';
import { SessionReserves } from './session-reserves.ts';

const textOfInstance = ({ name, id }: InstanceKey): string => `${name}/${id}`;

/** Whether an event certainly ends no session, because the instance keeps its checks, and each changed check works. */
function keepsSessions({ type, instance, previous }: EventHeader): boolean {
  if (type === 'deregistered' || type === 'expired') return false;
  if (previous?.leaseId !== instance.leaseId || previous.registration !== instance.registration) return false;
  return (instance.checks ?? []).every(
    (state, at) => state === previous.checks?.[at] || state.status === 'passing' || state.status === 'warning',
  );
}

/** Consul's sessions. They take their indexes from the key store, as they share one counter with the keys in Consul. */
export class SessionTable {
  readonly lostLocks = new LostLocks();
  readonly reserves = new SessionReserves();
  readonly owners = new OwningNodes();
  readonly #leases: BareLeases;
  readonly #counters: Counters;
  readonly #keys: KeyStore;
  readonly #catalog: ReadonlyCatalog;
  readonly #leaseIds = new Map<string, number>();
  /** The ids of the sessions that depend on a check of each instance, oldest first. */
  readonly #byInstance = new Map<string, Set<string>>();
  /** The sessions by the name of their node in lower case, oldest first. The first reader builds this index. */
  #byNode: Map<string, Set<Session>> | undefined;
  /** The instances in `#byInstance` that the current entry has changed. */
  readonly #changed = new Set<string>();
  /** Whether one of those changes can end a session. */
  #mayEndAny = false;
  #bytes = 0;
  /** The index of the last creation or end of a session, or 0 if there has been none. */
  lastIndex = 0;

  constructor(leases: BareLeases, counters: Counters, keys: KeyStore, catalog: ReadonlyCatalog) {
    this.#leases = leases;
    this.#counters = counters;
    this.#keys = keys;
    this.#catalog = catalog;
  }

  get used(): { readonly sessions: number; readonly bytes: number } {
    return { sessions: this.#leaseIds.size, bytes: this.#bytes };
  }

  /** What the sessions use without those in the reserves. */
  get usedOfQuota(): SessionTable['used'] {
    const inReserves = this.reserves.used;
    return { sessions: this.#leaseIds.size - inReserves.sessions, bytes: this.#bytes - inReserves.bytes };
  }

  /** The index that a read of sessions shows. It is never 0. */
  get index(): number {
    return Math.max(this.lastIndex, this.#keys.firstIndex);
  }

  find(id: string): SessionLease | undefined {
    const lease = this.#leases.get(this.#leaseIds.get(id) ?? 0);
    return lease?.kind === 'session' ? lease : undefined;
  }

  holdsLock(id: string): boolean {
    const [key] = this.#keys.heldBy(id);
    return key !== undefined;
  }

  /** Returns the sessions with the oldest first. Later entries do not change the list. */
  all(): Session[] {
    const sessions: Session[] = [];
    for (const lease of this.#leases.all()) if (lease.kind === 'session') sessions.push(lease.session);
    return sessions;
  }

  /** Works like `all` for one node. The names of nodes are not case-sensitive in Consul. */
  ofNode(name: string): Session[] {
    if (!this.#byNode) {
      this.#byNode = new Map();
      for (const session of this.all()) this.#addToNode(session);
    }
    return [...(this.#byNode.get(name.toLowerCase()) ?? [])];
  }

  #addToNode(session: Session): void {
    const node = session.node.toLowerCase();
    this.#byNode?.set(node, (this.#byNode.get(node) ?? new Set<Session>()).add(session));
  }

  #removeFromNode(session: Session): void {
    const node = session.node.toLowerCase();
    const sessions = this.#byNode?.get(node);
    if (sessions?.delete(session) && sessions.size === 0) this.#byNode?.delete(node);
  }

  create({ session: request, maxBytes, onNode }: CreateSessionCommand & NodeLimited): SessionResult {
    const existing = this.find(request.id);
    if (existing) return { type: 'session', outcome: 'done', createIndex: existing.session.createIndex };
    for (const [position, check] of request.checks.entries()) {
      const outcome = this.#problemOf(check, true);
      if (outcome) return { type: 'session', outcome, position };
    }
    const limit = this.#findExceededLimit(request, maxBytes);
    const reserve = limit && this.#counters.has.sessionReserves && this.reserves.findRoom(request);
    if (limit && !reserve) return { type: 'session', outcome: 'full', limit };
    const createIndex = this.#announce(request.id);
    const isOfNode = onNode?.node === request.node.toLowerCase();
    const session: Session = { ...request, createIndex, ...(isOfNode && { isOfNode }), ...(reserve && { reserve }) };
    const lease: SessionLease = { kind: 'session', ...this.#leases.newTimes(), lifeMs: request.lifeMs, session };
    this.#leases.begin(lease);
    this.add(lease);
    return { type: 'session', outcome: 'done', createIndex };
  }

  #findExceededLimit(request: SessionRequest, maxBytes: number): 'count' | 'bytes' | null {
    const { sessions, bytes } = this.usedOfQuota;
    if (sessions >= maxSessions) return 'count';
    return bytes + memoryOfSession(request) > maxBytes ? 'bytes' : null;
  }

  /** Enters a stored lease into the indexes. */
  add({ leaseId, session }: SessionLease): void {
    if (this.#leaseIds.has(session.id)) throw new Error('The snapshot is damaged: a session is a duplicate.');
    this.#leaseIds.set(session.id, leaseId);
    this.#bytes += memoryOfSession(session);
    this.reserves.count(session, 1);
    this.#addToNode(session);
    this.owners.change(owningNodeOfSession(session), 1);
    for (const text of session.checks.map(textOfInstance))
      this.#byInstance.set(text, (this.#byInstance.get(text) ?? new Set<string>()).add(session.id));
  }

  /**
   * Ends a session, and releases or deletes its keys.
   * @param isRestored whether the session is from a backup, so that its client may go on for one more TTL
   */
  *ending({ leaseId, lifeMs, session }: SessionLease, isRestored = false): Sliced<void> {
    const { id, behavior, lockDelayNs } = session;
    this.#leases.delete(leaseId);
    this.#leaseIds.delete(id);
    this.#bytes -= memoryOfSession(session);
    this.reserves.count(session, -1);
    this.#removeFromNode(session);
    this.owners.change(owningNodeOfSession(session), -1);
    for (const text of session.checks.map(textOfInstance)) {
      const ids = this.#byInstance.get(text);
      if (ids?.delete(id) && ids.size === 0) this.#byInstance.delete(text);
    }
    this.#announce(id);
    const { has, leaseMs: atLeaseMs, wallMs: atWallMs } = this.#counters;
    if (has.lostLocks && this.holdsLock(id)) {
      const maxBytes = has.lostLockByteLimit ? maxLostLockBytes : undefined;
      this.lostLocks.add({ node: session.node.toLowerCase(), atLeaseMs, atWallMs }, maxBytes);
    }
    // A session lives for twice its TTL.
    const ttlMs = isRestored ? Math.ceil((lifeMs ?? 0) / 2) : 0;
    const delayMs = ttlMs + lockDelayMsOf(lockDelayNs);
    const delay = delayMs > 0 ? { untilMs: atLeaseMs + delayMs, ...(isRestored && { isRestored }) } : null;
    yield* this.#keys.freeing(id, behavior, delay, (key) => this.#leases.changes.push({ type: 'key', key }));
  }

  /** Notes that an instance has changed or was removed. `settling` must follow in the same entry. */
  instanceChanged(event: EventHeader): void {
    if (this.#byInstance.size === 0) return;
    const text = textOfInstance(event.instance.registration);
    if (this.#byInstance.has(text)) this.#changed.add(text);
    this.#mayEndAny ||= this.#changed.has(text) && !keepsSessions(event);
  }

  get isSettled(): boolean {
    return this.#changed.size === 0;
  }

  /** Ends the sessions whose checks the current entry has removed or made critical. */
  *settling(): Sliced<void> {
    // The checks of a possible former primary count as never checked, but that doubt must not take a lock from anybody.
    const needsResult = !this.#counters.has.lostLocks;
    for (const text of this.#mayEndAny ? this.#changed : []) {
      for (const id of this.#byInstance.get(text) ?? []) {
        const lease = this.find(id);
        if (lease?.session.checks.some((check) => this.#problemOf(check, needsResult))) yield* this.ending(lease);
        yield;
      }
    }
    this.#changed.clear();
    this.#mayEndAny = false;
  }

  #problemOf({ name, id, check }: SessionCheck, needsResult: boolean): 'missing-check' | 'critical-check' | null {
    const instance = this.#catalog.find(name, id);
    const state = instance?.checks?.[instance.registration.checks?.findIndex((each) => each.id === check) ?? -1];
    if (!instance || !state) return 'missing-check';
    // A mass silence keeps the traffic of an instance, but not its locks.
    if (isExcused(state)) return 'critical-check';
    // Consul's API shows a check that has never had a result as critical.
    return state.status === 'critical' || (needsResult && isUnchecked(state, instance)) ? 'critical-check' : null;
  }

  #announce(id: string): number {
    this.#leases.changes.push({ type: 'session', id });
    this.lastIndex = this.#keys.nextIndex();
    return this.lastIndex;
  }
}

export type ReadonlySessionTable = Pick<
  SessionTable,
  'used' | 'usedOfQuota' | 'index' | 'find' | 'all' | 'ofNode' | 'holdsLock'
> & {
  readonly lostLocks: Omit<LostLocks, 'add'>;
  readonly owners: Pick<OwningNodes, 'has'>;
  readonly reserves: Pick<SessionReserves, 'forKeysOf'>;
};
