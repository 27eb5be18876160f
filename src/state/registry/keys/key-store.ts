/**
 * The keys of Consul's API are part of the replicated state, and each member serves them with
 * `src/member/service/local-keys.ts`. Every write is one `transact-keys` command. The state machine runs its steps in
 * order, and undoes them if a step fails or the quota is exceeded. The command carries the quota, so members with
 * different options reach the same result. A transaction that only reads needs no log entry.
 *
 * A write of keys takes no revision and causes no event, so it wakes no watch of instances and leaves no value in the
 * history. The result that members remember for a repeated command has no values either.
 *
 * The index of a prefix also grows when a key below it is deleted. A write that gives a key the value and the flags
 * that it already has changes no index, and so wakes no reader.
 *
 * After a restore, all keys get the first index of the new cluster. `shared/replicated/consul/indexes.ts` chooses that index.
 */

import { type Sliced, slice, sorting } from '../../../shared/base/slices.ts';
import { firstIndexOf, type IndexOrigin } from '../../../shared/replicated/consul/indexes.ts';
import type { KeyEntry, KeyOperation, KeysQuery } from '../../../shared/replicated/keys/keys.ts';
import type { Session } from '../../../shared/replicated/keys/sessions.ts';
import {
  isDeletion,
  isOnTree,
  isWrite,
  type KeyAmount,
  type KeysResult,
  type TransactKeysCommand,
} from '../../../shared/replicated/keys/transactions.ts';
import { Deletions, type KeyDeletion } from './deletions.ts';
import { KeyTransaction, type LockRules } from './key-transaction.ts';
import { type LockDelay, LockDelays } from './lock-delays.ts';
import { compareKeys, SortedEntries } from './sorted-entries.ts';

/** The end of a session frees this many keys at one index, and then yields. Changing the number changes the state. */
const keysPerIndex = 64;

const withoutSessions: LockRules = { isPaused: false, leaseMs: 0, hasSession: () => false };

/**
 * Consul's keys in the replicated state. They have their own index counter, which starts at the first index like the
 * indexes of instances, and grows by 1 with each transaction that changes something, and with each creation or end of
 * a session.
 */
export class KeyStore {
  readonly #entries = new SortedEntries();
  readonly #deletions = new Deletions();
  readonly #delays = new LockDelays();
  readonly #origin: () => IndexOrigin;
  /** The index of the last change. In a snapshot, the newest entry, deletion or change of a session has it. */
  #lastIndex = 0;

  constructor(origin: () => IndexOrigin) {
    this.#origin = origin;
  }

  /** The index of the whole store. */
  get index(): number {
    return Math.max(this.firstIndex, this.#lastIndex);
  }

  get firstIndex(): number {
    return firstIndexOf(this.#origin());
  }

  get used(): KeyAmount {
    return { keys: this.#entries.size, bytes: this.#entries.bytes + this.#delays.bytes };
  }

  /** Returns the matching entries in the order of their keys. Later writes do not change the list. */
  select(query: KeysQuery): readonly KeyEntry[] {
    return this.#entries.select(query);
  }

  /** Returns the index of the last write or deletion that can have changed the result of the query. */
  lastChangeOf(query: KeysQuery): number {
    const written = query.isPrefix
      ? this.#entries.lastWriteBelow(query.key)
      : this.#entries.find(query.key)?.modifyIndex;
    const deleted = query.isPrefix || written === undefined ? this.#deletions.lastIndexOf(query) : 0;
    return Math.max(this.firstIndex, written ?? 0, deleted);
  }

  deletions(): readonly KeyDeletion[] {
    return this.#deletions.all();
  }

  lockDelays(): readonly LockDelay[] {
    return this.#delays.all();
  }

  get hasLockDelays(): boolean {
    return this.#delays.bytes > 0;
  }

  /** Returns the keys that a session holds, in no particular order. Finish the iteration before the next change. */
  heldBy(session: string): Iterable<string> {
    return this.#entries.heldBy(session);
  }

  forgetDelays(leaseMs: number): void {
    this.#delays.forget(leaseMs);
  }

  /** Takes an index for a change that is not a transaction. */
  nextIndex(): number {
    this.#lastIndex = this.index + 1;
    return this.#lastIndex;
  }

  /**
   * Releases or deletes the keys of a session that has just ended. A few keys get the index of that end. Of many keys, each
   * slice gets a new index, because a blocking read that returned between two slices would otherwise miss the rest.
   * @param delay says until when the keys cannot be locked again
   */
  *freeing(
    session: string,
    behavior: Session['behavior'],
    delay: Omit<LockDelay, 'key'> | null,
    changed: (key: string) => void,
  ): Sliced<void> {
    const keys = yield* sorting([...this.heldBy(session)], compareKeys);
    for (let begin = 0; begin < keys.length; begin += keysPerIndex) {
      if (begin > 0) yield;
      const index = keys.length > keysPerIndex ? this.nextIndex() : this.#lastIndex;
      const some = keys.slice(begin, begin + keysPerIndex);
      if (behavior === 'delete') this.#entries.removeAll(some);
      for (const key of some) {
        if (behavior === 'delete') this.#deletions.add({ key, isPrefix: false, index });
        else this.#release(key, index);
        if (delay) this.#delays.add({ key, ...delay });
        changed(key);
      }
    }
  }

  #release(key: string, modifyIndex: number): void {
    const { session: _session, ...entry } = this.#entries.find(key) as KeyEntry;
    this.#entries.replace({ key, isPrefix: false }, [{ ...entry, modifyIndex }]);
  }

  /** Returns whether the transaction is a single `unlock` that would now succeed. */
  wouldUnlock(operations: readonly KeyOperation[]): boolean {
    const frees = (step: KeyOperation): boolean =>
      step.verb === 'unlock' && this.#entries.find(step.key)?.session === step.session;
    return operations.length === 1 && operations.every(frees);
  }

  /** Returns whether the steps only delete, and would now succeed and remove at least one key. */
  wouldShrink(operations: readonly KeyOperation[]): boolean {
    const passes = (step: KeyOperation): boolean =>
      isDeletion(step) && (!('index' in step) || this.#entries.find(step.key)?.modifyIndex === step.index);
    const finds = (step: KeyOperation): boolean => this.#entries.count({ key: step.key, isPrefix: isOnTree(step) }) > 0;
    return operations.every(passes) && operations.some(finds);
  }

  /** Runs a transaction that has no writes, and therefore needs no log entry. */
  inspect(operations: readonly KeyOperation[]): KeysResult {
    if (operations.some(isWrite)) throw new Error('A transaction with writes must go through the log.');
    return this.execute({ operations, quota: this.used });
  }

  execute({ operations, quota }: Omit<TransactKeysCommand, 'type'>, rules = withoutSessions): KeysResult {
    const before = this.used;
    const index = this.index + 1;
    const transaction = new KeyTransaction(this.#entries, index, rules, (key) =>
      this.#delays.covers(key, rules.leaseMs),
    );
    transaction.run(operations);
    const { failures, reports, found } = transaction;
    // A store that is above its quota still accepts every transaction that does not make it grow.
    const unit = (['keys', 'bytes'] as const).find((each) => this.used[each] > Math.max(quota[each], before[each]));
    if (failures.length > 0 || unit) transaction.undo();
    if (failures.length > 0) return { type: 'keys', outcome: 'failed', failures };
    if (unit) return { type: 'keys', outcome: 'full', unit };
    if (transaction.hasChanges) this.#lastIndex = index;
    for (const { verb, key } of operations) if (verb === 'delete') this.#delays.endRestored(key);
    for (const query of transaction.deleted) this.#deletions.add({ ...query, index });
    return { type: 'keys', outcome: 'applied', reports, found };
  }

  /**
   * Fills an empty store from a snapshot. The entries of a restored backup are older than the founding of this cluster.
   * They get its first index, so that no client sees an index go back, and no `cas` of the old cluster succeeds.
   */
  *restoring(
    entries: readonly KeyEntry[],
    deletions: readonly KeyDeletion[],
    delays: readonly LockDelay[] = [],
    sessionIndex = 0,
  ): Sliced<void> {
    const firstIndex = this.firstIndex;
    for (const entry of entries) {
      const modifyIndex = Math.max(entry.modifyIndex, firstIndex);
      this.#entries.append({ ...entry, modifyIndex });
      this.#lastIndex = Math.max(this.#lastIndex, modifyIndex);
      if (slice.isOver()) yield;
    }
    for (const deletion of deletions) this.#deletions.add(deletion);
    this.#lastIndex = Math.max(this.#lastIndex, deletions.at(-1)?.index ?? 0, sessionIndex);
    for (const delay of delays) {
      this.#delays.add(delay);
      if (slice.isOver()) yield;
    }
  }
}

export type ReadonlyKeyStore = Omit<KeyStore, 'execute' | 'restoring' | 'forgetDelays' | 'nextIndex' | 'freeing'>;
