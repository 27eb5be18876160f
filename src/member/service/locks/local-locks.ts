import { formatList } from '../../../shared/base/text/formats.ts';
import { refusalOutsideNode } from '../../../shared/model/access/node-errors.ts';
import {
  cursorAfterLock,
  defaultLocksPerPage,
  lockOfCursor,
  parseClaimKey,
  parseClaimRequest,
  parseClaimWait,
  parseLocksQuery,
  parseRevocation,
} from '../../../shared/model/locks/lock-requests.ts';
import type { ClaimKey, LockService, LocksPage } from '../../../shared/model/locks/lock-service.ts';
import type { ReadResponse, ServedOptions } from '../../../shared/model/service.ts';
import { coversEnvironment } from '../../../shared/replicated/access/environments.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { ClaimName } from '../../../shared/replicated/locks/lease-commands.ts';
import {
  type ClaimRecord,
  claimTtl,
  type LockKey,
  type LockRecord,
  type LocksQuery,
  maxClaims,
  maxClaimsPerLock,
  maxOwnerCharacters,
} from '../../../shared/replicated/locks/locks.ts';
import type { ClaimLease } from '../../../state/registry/locks/bare-leases.ts';
import type { ReadonlyClaimTable } from '../../../state/registry/locks/claim-table.ts';
import type { MemberContext } from '../../context/member-context.ts';
import { KeyWaiters } from '../key-waiters.ts';
import { revocationRequestId } from '../writes/request-ids.ts';
import type { WriteParts } from '../writes/writes.ts';
import { LeaseCalls, retryAfterSeconds } from './lease-calls.ts';

/** The estimated memory of a lock in a response, without its owners. */
const bytesPerListedLock = 500;

/** Manifest's own locks as this member serves them. Writes go through the Raft log, and reads use the member's own state. */
export class LocalLocks implements LockService {
  /** The calls that wait for a change of a claim. The text of the claim is their key. */
  readonly waiters = new KeyWaiters();
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  readonly #calls: LeaseCalls;

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.#calls = new LeaseCalls(context, parts);
  }

  get #claims(): ReadonlyClaimTable {
    return this.#context.state.claims;
  }

  get used(): ReadonlyClaimTable['used'] {
    return this.#claims.used;
  }

  /** The share of the quota that the claims use, by their number or by their memory. */
  get fullness(): number {
    return Math.max(this.used.claims / maxClaims, this.used.bytes / this.#parts.quotas.leaseBytes);
  }

  async claim(input: unknown, options: ServedOptions = {}): Promise<ClaimRecord> {
    const request = parseClaimRequest(input);
    requireWithin(request, options);
    const { environment, owner = defaultOwner(options), ttl = claimTtl.default, queue = true } = request;
    const claim = { ...nameOf(request), environment, owner, ttl, queue, maxBytes: this.#parts.quotas.leaseBytes };
    // The idempotency key is ignored. A remembered result would renew nothing, although the client counts on that.
    const result = await this.#calls.writes.send({ type: 'claim-lock', ...claim }, ['claim'], options);
    if (result.outcome === 'done') return result.claim;
    if (result.outcome === 'full') throw quotaError(result.limit, request);
    const message = `This id belongs to a claim on the lock '${request.name}' in another environment. Use a new id for each claim.`;
    throw new RegistryError('validation_error', message, { field: 'claim_id' });
  }

  async renew(input: unknown, options: ServedOptions = {}): Promise<ClaimRecord> {
    const claim = nameOf(parseClaimKey(input));
    for (;;) {
      const lease = await this.#find(claim, options);
      if (!lease) throw hasEnded(claim);
      const isRenewed = await this.#calls.renew(textOf(claim), lease, options);
      // The record is read only now, so it shows at least the state that the entry of the renewal has left.
      const record = this.#claims.record(claim);
      if (record && (isRenewed || record.state === 'revoked')) return record;
      // The lease has ended. If the client has made a new claim with the same id, that claim is not renewed yet.
    }
  }

  async awaitClaim(input: unknown, options: ServedOptions = {}): Promise<ClaimRecord> {
    const { state = 'waiting', wait_seconds = 0, ...key } = parseClaimWait(input);
    const claim = nameOf(key);
    const { clock } = this.#context.facilities;
    const untilMs = clock.monotonicMs() + wait_seconds * 1_000;
    await this.#calls.readiness.catchUp(options);
    const query = { key: textOf(claim), isPrefix: false };
    const hasChanged = (): boolean => this.#claims.record(claim)?.state !== state;
    await this.waiters.until({ query, acceptsStale: false, clock, untilMs, signal: options.signal }, hasChanged);
    const record = this.#claims.record(claim);
    if (!record) throw hasEnded(claim);
    return record;
  }

  async release(input: unknown, options: ServedOptions = {}): Promise<{ readonly released: boolean }> {
    const claim = nameOf(parseClaimKey(input));
    // Only a limited caller needs the claim first. Other releases go straight to the log, because a waiter is waiting.
    if (options.environments && !(await this.#find(claim, options))) return { released: false };
    const { existed } = await this.#calls.writes.send({ type: 'release-claim', ...claim }, ['lease-ended'], options);
    return { released: existed };
  }

  async revoke(input: unknown, options: ServedOptions = {}): Promise<LockRecord> {
    const revocation = parseRevocation(input);
    const { fencing_token: fencingToken, ...key } = revocation;
    requireWithin(key, options);
    const requestId = revocationRequestId(revocation, options);
    const command = { type: 'revoke-lock', ...key, fencingToken, actor: options.actor } as const;
    const { lock } = await this.#calls.writes.send(command, ['revoked'], options, requestId);
    if (lock) return lock;
    if (fencingToken !== undefined) {
      const message = `No holder of ${describe(key)} has the fencing token ${fencingToken}. List the locks to see who holds it now.`;
      throw new RegistryError('not_found', message, { field: 'fencing_token' });
    }
    throw new RegistryError('not_found', `Nobody holds ${describe(key)}. Check its name and its environment.`, {
      field: 'name',
    });
  }

  async list(input: LocksQuery, given: ServedOptions = {}): Promise<ReadResponse<LocksPage>> {
    const { limit = defaultLocksPerPage, cursor, ...query } = parseLocksQuery(input);
    const { readiness } = this.#calls;
    const options = readiness.forHolders(given);
    await readiness.ready(options);
    // A filter by environment alone passes over all locks.
    await this.#context.scheduler.waitInLane(query.name === undefined ? 'long' : 'request', options.client);
    const { locks, total, hasMore } = this.#claims.page(query, limit, cursor ? lockOfCursor(cursor) : undefined);
    const last = locks.at(-1);
    const response = {
      value: { locks, total, next: hasMore && last ? cursorAfterLock(last) : null },
      revision: this.#context.state.position.revision,
      leader: this.#context.standing.leaderId,
      staleness_ms: readiness.stalenessMs(options),
    };
    await options.reserve?.(locks.reduce((sum, lock) => sum + memoryOfListed(lock), 0));
    return response;
  }

  /** Wakes the calls that wait for a claim. Call it when an entry has granted, revoked or ended the claim. */
  changed(claim: ClaimName): void {
    const key = textOf(claim);
    this.#calls.changed(key);
    this.waiters.changed({ key, isPrefix: false });
  }

  /** Lets all waiting calls look at their claims again, after a snapshot has replaced the state. */
  restored(): void {
    this.#calls.restored();
    this.waiters.changed({ key: '', isPrefix: true });
  }

  /** @throws RegistryError `forbidden` if the claim is outside the caller's environments, or of another node */
  #find(claim: ClaimName, options: ServedOptions): Promise<ClaimLease | undefined> {
    return this.#calls.find(() => {
      const lease = this.#claims.find(claim);
      if (lease) requireWithin(lease, options);
      const refusal = lease?.node && refusalOutsideNode(options.onNode, 'lock', lease.node);
      if (refusal) throw refusal;
      return lease;
    }, options);
  }
}

function nameOf({ name, claim_id: claimId }: ClaimKey): ClaimName {
  return { name, claimId };
}

function textOf({ name, claimId }: ClaimName): string {
  return `${name} ${claimId}`;
}

function describe({ name, environment }: LockKey): string {
  return `the lock '${name}' ${environment ? `in ${environment}` : 'without an environment'}`;
}

function defaultOwner({ actor, client }: ServedOptions): string {
  return (actor || client || 'unknown').slice(0, maxOwnerCharacters);
}

function memoryOfListed({ holder, next }: LockRecord): number {
  return next.reduce((sum, { length }) => sum + 2 * length, bytesPerListedLock + 2 * (holder?.owner.length ?? 0));
}

/** A lock without an environment is outside every list, as an instance is. */
function requireWithin(lock: LockKey, { environments }: ServedOptions): void {
  if (!environments || coversEnvironment(environments, lock.environment)) return;
  const allowed = formatList(environments, { word: 'or' }) || 'no environment';
  const message = `This token may use only locks in ${allowed}, and not ${describe(lock)}. Set environment to ${allowed}, or use another token.`;
  throw new RegistryError('forbidden', message, { field: 'environment' });
}

/** The message omits the id of the claim, because clients write errors to their logs. */
function hasEnded({ name }: ClaimName): RegistryError {
  return new RegistryError(
    'not_found',
    `The lock '${name}' has no claim with this id: it was released, or was not renewed in time. Stop the work that needs the lock, and make a new claim.`,
    { field: 'id' },
  );
}

function quotaError(limit: 'count' | 'queue' | 'bytes', lock: LockKey): RegistryError {
  const messages = {
    queue: `The queue of ${describe(lock)} has reached its limit of ${maxClaimsPerLock} claims. Let fewer clients wait for it.`,
    count: `The cluster has reached its limit of ${maxClaims} claims. Release the locks that are no longer needed.`,
    bytes:
      'The claims have used up their memory, which is a sixteenth of max-state-bytes. Release the locks that are no longer needed, or give all members more memory.',
  };
  return new RegistryError('rate_limit_exceeded', messages[limit], { retryAfterSeconds });
}
