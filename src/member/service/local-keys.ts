import { sharesBesideState } from '../../shared/base/runtime/memory-budget.ts';
import {
  defaultMaxKeys,
  type FoundKeys,
  type KeyService,
  type TransactionResult,
} from '../../shared/model/keys/key-service.ts';
import type { LongPoll, ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { KeyOperation, KeysQuery } from '../../shared/replicated/keys/keys.ts';
import {
  checkOperations,
  isOnTree,
  isRead,
  isWrite,
  type KeyAmount,
  type KeysResult,
  type TransactKeysCommand,
} from '../../shared/replicated/keys/transactions.ts';
import type { MemberContext } from '../context/member-context.ts';
import { storeIsFull, toTransactionResult } from './key-results.ts';
import { KeyWaiters, waitWithJitter } from './key-waiters.ts';
import { LockReserves, locksIn } from './lock-reserves.ts';
import type { Readiness } from './readiness.ts';
import { keysRequestId } from './writes/request-ids.ts';
import { type WriteParts, Writes } from './writes/writes.ts';

/** The estimated memory of an entry in a response, without its key and its value. */
const bytesPerListedKey = 200;

/** Consul's keys as this member serves them. Writes go through the Raft log, and reads use the member's own state. */
export class LocalKeys implements KeyService {
  readonly waiters = new KeyWaiters();
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  readonly #writes: Writes;
  readonly #readiness: Readiness;
  readonly #reserves: LockReserves;
  /** The index of the store when the blocking reads were last told of a change. */
  #announcedIndex = 0;

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.#writes = new Writes(context, parts);
    this.#readiness = this.#writes.readiness;
    this.#reserves = new LockReserves(context);
  }

  get used(): KeyAmount {
    return this.#context.state.keys.used;
  }

  get quota(): KeyAmount {
    const { maxKeys = defaultMaxKeys } = this.#context.settings;
    const bytes = Math.floor(this.#parts.quotas.limit.bytes * sharesBesideState.keys);
    return { keys: maxKeys, bytes };
  }

  /** The share of the quota that the keys use, by their number or by their memory. */
  get fullness(): number {
    const { used, quota } = this;
    return Math.max(used.keys / quota.keys, used.bytes / quota.bytes);
  }

  async read(query: KeysQuery, options: ServedOptions = {}): Promise<FoundKeys> {
    if (options.longPoll) await this.#untilChanged(query, options.longPoll, options);
    await this.#readiness.ready(options);
    await this.#reserve([query], options);
    if (query.isPrefix || !this.#context.scheduler.isFree('request')) await this.#waitInLane(query, options);
    const { keys } = this.#context.state;
    const entries = keys.select(query);
    const isMissing = entries.length === 0 && !query.isPrefix;
    const index = isMissing ? keys.index : keys.lastChangeOf(query);
    return { entries, index, stalenessMs: this.#readiness.stalenessMs(options) };
  }

  async transact(steps: readonly KeyOperation[], options: ServedOptions = {}): Promise<TransactionResult> {
    const operations = steps.map(withSafeIndex);
    checkOperations(operations);
    const writes = operations.some(isWrite);
    if (!writes) await this.#readiness.ready(options);
    // The memory is reserved first, because a refusal after the write would wrongly say that nothing has changed.
    await this.#reserve(operations.filter(isRead).map(queryOf), options);
    if (!writes) await this.#waitInLane({ key: '', isPrefix: operations.some(isOnTree) }, options);
    const result = writes ? await this.#write(operations, options) : this.#context.state.keys.inspect(operations);
    if (result.outcome === 'full') throw storeIsFull(result.unit, this.quota);
    const stalenessMs = writes ? null : this.#readiness.stalenessMs(options);
    return { ...toTransactionResult(operations, result), ...(stalenessMs !== null && { stalenessMs }) };
  }

  /** Wakes the blocking reads that a transaction concerns. Call it after the transaction was applied to the state. */
  applied({ operations }: TransactKeysCommand): void {
    const { index } = this.#context.state.keys;
    if (index === this.#announcedIndex) return;
    this.#announcedIndex = index;
    for (const step of operations) if (isWrite(step)) this.waiters.changed(queryOf(step));
  }

  /** Lets all blocking reads look at their keys again, after a snapshot has replaced the state. */
  restored(): void {
    this.waiters.changed({ key: '', isPrefix: true });
  }

  async #write(operations: readonly KeyOperation[], options: ServedOptions): Promise<KeysResult> {
    const commandWith = (quota: KeyAmount): TransactKeysCommand => ({ type: 'transact-keys', operations, quota });
    await this.#writes.prepare(commandWith(this.quota), options);
    // The reserve depends on the session, which another member may have created a moment ago.
    const isUnknown = locksIn(operations).some(({ session }) => !this.#context.state.sessions.find(session));
    if (isUnknown && this.fullness >= 1) await this.#readiness.catchUp(options);
    return this.#reserves.withQuota(operations, this.quota, (quota) => {
      const command = commandWith(quota);
      return this.#writes.send(command, ['keys'], options, keysRequestId(command, options));
    });
  }

  async #untilChanged(query: KeysQuery, { after, waitMs, signal }: LongPoll, options: ServedOptions): Promise<void> {
    await this.#readiness.ready(options);
    const { clock, random } = this.#context.facilities;
    const untilMs = clock.monotonicMs() + waitWithJitter(waitMs, random);
    const acceptsStale = options.consistency === 'stale';
    await this.waiters.until({ query, acceptsStale, clock, untilMs, signal }, async () => {
      await this.#waitInLane(query, options);
      const { keys } = this.#context.state;
      // An index that the store has not reached comes from another cluster, so the client's data is outdated already.
      return after > keys.index || keys.lastChangeOf(query) > after;
    });
  }

  /** The entries are selected again afterwards, because a list that waited for memory would keep replaced values alive. */
  async #reserve(queries: readonly KeysQuery[], options: ServedOptions): Promise<void> {
    if (!options.reserve || queries.length === 0) return;
    let bytes = 0;
    for (const query of queries) {
      if (query.isPrefix) await this.#waitInLane(query, options);
      bytes += this.#memoryOfResponse(query);
    }
    await options.reserve(bytes);
  }

  /** Keys and values count twice, which allows for their JSON and base64. */
  #memoryOfResponse(query: KeysQuery): number {
    return this.#context.state.keys
      .select(query)
      .reduce(
        (sum, { key, value }) => sum + bytesPerListedKey + 2 * (key.length + (query.namesOnly ? 0 : value.length)),
        0,
      );
  }

  /** One pass over the keys is short, but many passes in one iteration of the event loop would delay heartbeats. */
  async #waitInLane({ isPrefix }: KeysQuery, { client, isGone }: ServedOptions): Promise<void> {
    await this.#context.scheduler.waitInLane(isPrefix ? 'long' : 'request', client);
    if (isGone?.()) throw new RegistryError('service_unavailable', 'The client has disconnected.');
  }
}

function queryOf(step: KeyOperation): KeysQuery {
  return { key: step.key, isPrefix: isOnTree(step) };
}

/** Consul accepts indexes of 64 bits. No key has such a large index, so a smaller one that no key has fails alike. */
function withSafeIndex(step: KeyOperation): KeyOperation {
  return 'index' in step && step.index > Number.MAX_SAFE_INTEGER ? { ...step, index: Number.MAX_SAFE_INTEGER } : step;
}
