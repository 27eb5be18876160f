import type { FoundSessions, SessionGuard, SessionService } from '../../../shared/model/keys/session-service.ts';
import type { LongPoll, ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import {
  checkSession,
  maxSessions,
  memoryOfSession,
  type Session,
  type SessionRequest,
} from '../../../shared/replicated/keys/sessions.ts';
import type { SessionResult } from '../../../shared/replicated/locks/lease-commands.ts';
import type { SessionLease } from '../../../state/registry/locks/bare-leases.ts';
import type { ReadonlySessionTable } from '../../../state/registry/locks/session-table.ts';
import type { MemberContext } from '../../context/member-context.ts';
import { KeyWaiters, waitWithJitter } from '../key-waiters.ts';
import type { WriteParts } from '../writes/writes.ts';
import { LeaseCalls, retryAfterSeconds } from './lease-calls.ts';

type SessionsQuery = Parameters<SessionService['read']>[0];

/** A list of up to this many sessions takes no longer than other requests. */
const maxShortList = 100;

/** A read of one session waits under its id, and a list under this prefix. */
const anySession = { key: '', isPrefix: true };

/** Consul's sessions as this member serves them. Writes go through the Raft log, and reads use the member's own state. */
export class LocalSessions implements SessionService {
  readonly waiters = new KeyWaiters();
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  readonly #calls: LeaseCalls;

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.#calls = new LeaseCalls(context, parts);
  }

  get #sessions(): ReadonlySessionTable {
    return this.#context.state.sessions;
  }

  get used(): ReadonlySessionTable['used'] {
    return this.#sessions.used;
  }

  /** The share of the quota that the sessions use, by their number or by their memory. */
  get fullness(): number {
    const { sessions, bytes } = this.#sessions.usedOfQuota;
    return Math.max(sessions / maxSessions, bytes / this.#parts.quotas.leaseBytes);
  }

  async create(session: SessionRequest, options: ServedOptions = {}): Promise<Session> {
    checkSession(session);
    const command = { type: 'create-session', session, maxBytes: this.#parts.quotas.leaseBytes } as const;
    const result = await this.#calls.writes.send(command, ['session'], options);
    if (result.outcome !== 'done') throw refusalOf(result, session);
    return { ...session, createIndex: result.createIndex };
  }

  async renew(id: string, guard: SessionGuard, options: ServedOptions = {}): Promise<Session | null> {
    const lease = await this.#calls.find(() => this.#guarded(id, guard), options);
    return lease && (await this.#calls.renew(id, lease, options)) ? lease.session : null;
  }

  async authorize(id: string, guard: SessionGuard, options: ServedOptions = {}): Promise<void> {
    await this.#calls.find(() => this.#guarded(id, guard), options);
  }

  async destroy(id: string, guard: SessionGuard, options: ServedOptions = {}): Promise<void> {
    // An outdated state could lack a key that the caller must not free.
    await this.#calls.readiness.catchUp(options);
    if (this.#guarded(id, guard))
      await this.#calls.writes.send({ type: 'destroy-session', id }, ['lease-ended'], options);
  }

  heldKeys(id: string): Iterable<string> {
    return this.#context.state.keys.heldBy(id);
  }

  async read(query: SessionsQuery, options: ServedOptions = {}): Promise<FoundSessions> {
    const { readiness } = this.#calls;
    if (options.longPoll) await this.#untilChanged(query, options.longPoll, options);
    await readiness.ready(options);
    const { scheduler } = this.#context;
    const isShort = query.id !== undefined || this.used.sessions <= maxShortList;
    if (!isShort || !scheduler.isFree('request'))
      await scheduler.waitInLane(isShort ? 'request' : 'long', options.client);
    if (options.isGone?.()) throw new RegistryError('service_unavailable', 'The client has disconnected.');
    const sessions = this.#select(query);
    const found = { sessions, index: this.#sessions.index, stalenessMs: readiness.stalenessMs(options) };
    await options.reserve?.(sessions.reduce((sum, session) => sum + memoryOfSession(session), 0));
    return found;
  }

  /** Wakes the blocking reads. Call it when an entry has created or ended a session. */
  changed(id: string): void {
    this.#calls.changed(id);
    this.waiters.changed({ key: id, isPrefix: false });
  }

  /** Lets all blocking reads look at the sessions again, after a snapshot has replaced the state. */
  restored(): void {
    this.#calls.restored();
    this.waiters.changed(anySession);
  }

  #guarded(id: string, guard: SessionGuard): SessionLease | undefined {
    const lease = this.#sessions.find(id);
    if (lease) guard(lease.session, this.heldKeys(id));
    return lease;
  }

  #select({ id, node }: SessionsQuery): readonly Session[] {
    if (id !== undefined) return [this.#sessions.find(id)?.session ?? []].flat();
    return node === undefined ? this.#sessions.all() : this.#sessions.ofNode(node);
  }

  /** As in Consul, all sessions share one index, but a query that is already waiting returns only when its result changes. */
  async #untilChanged(
    query: SessionsQuery,
    { after, waitMs, signal }: LongPoll,
    options: ServedOptions,
  ): Promise<void> {
    await this.#calls.readiness.ready(options);
    const { clock, random } = this.#context.facilities;
    const untilMs = clock.monotonicMs() + waitWithJitter(waitMs, random);
    const acceptsStale = options.consistency === 'stale';
    // An index that the store has not reached comes from another cluster, so the client's data is outdated already.
    if (this.#sessions.index > after || after > this.#context.state.keys.index) return;
    // Sessions never change, and a new one comes last.
    const stamp = (): string => {
      const sessions = query.id === undefined && query.node === undefined ? undefined : this.#select(query);
      return sessions ? `${sessions.length} ${sessions.at(-1)?.createIndex}` : String(this.#sessions.index);
    };
    const known = stamp();
    const awaited = query.id === undefined ? anySession : { key: query.id, isPrefix: false };
    await this.waiters.until({ query: awaited, acceptsStale, clock, untilMs, signal }, () => stamp() !== known);
  }
}

/** The messages about checks begin with Consul's words, because clients can look for them. */
function refusalOf(result: Exclude<SessionResult, { outcome: 'done' }>, { checks }: SessionRequest): RegistryError {
  if (result.outcome === 'full') {
    const message =
      result.limit === 'count'
        ? `The cluster has reached its limit of ${maxSessions} sessions. Destroy the sessions that are no longer needed.`
        : 'The sessions have used up their memory, which is a sixteenth of max-state-bytes. Destroy the sessions that are no longer needed, or give all members more memory.';
    return new RegistryError('rate_limit_exceeded', message, { retryAfterSeconds });
  }
  const check = checks[result.position]?.shownId;
  return new RegistryError(
    'validation_error',
    result.outcome === 'missing-check'
      ? `Missing check '${check}' registration. Register the check before you create the session.`
      : `Check '${check}' is in critical state. Create the session when the check passes.`,
  );
}
