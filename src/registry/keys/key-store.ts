import { type Sliced, slice } from '../../base/slices.ts';
import { indexOfRevision } from '../../model/consul/indexes.ts';
import type { KeyEntry, KeyOperation, KeysQuery } from '../../model/keys/keys.ts';
import {
  isDeletion,
  isOnTree,
  isWrite,
  type KeyAmount,
  type KeysResult,
  type TransactKeysCommand,
} from '../../model/keys/transactions.ts';
import { Deletions, type KeyDeletion } from './deletions.ts';
import { KeyTransaction } from './key-transaction.ts';
import { SortedEntries } from './sorted-entries.ts';

/**
 * Consul's keys in the replicated state. They have their own index counter, which starts at the founding time like the
 * indexes of instances, and grows by 1 with each transaction that changes something.
 */
export class KeyStore {
  readonly #entries = new SortedEntries();
  readonly #deletions = new Deletions();
  readonly #foundingRevision: () => number;
  /** The index of the last change. A snapshot does not store it, because the newest entry or deletion has it. */
  #lastIndex = 0;

  constructor(foundingRevision: () => number) {
    this.#foundingRevision = foundingRevision;
  }

  /** The index of the whole store. */
  get index(): number {
    return Math.max(this.#firstIndex, this.#lastIndex);
  }

  get #firstIndex(): number {
    return indexOfRevision(0, this.#foundingRevision());
  }

  get used(): KeyAmount {
    return { keys: this.#entries.size, bytes: this.#entries.bytes };
  }

  /** Returns the matching entries in the order of their keys. Later writes do not change the list. */
  select(query: KeysQuery): readonly KeyEntry[] {
    return this.#entries.select(query);
  }

  /** Returns the index of the last write or deletion that can have changed the result of the query. */
  lastChangeOf(query: KeysQuery, selected = this.select(query)): number {
    const written = selected.reduce((last, { modifyIndex }) => Math.max(last, modifyIndex), this.#firstIndex);
    return selected.length > 0 && !query.isPrefix ? written : Math.max(written, this.#deletions.lastIndexOf(query));
  }

  deletions(): readonly KeyDeletion[] {
    return this.#deletions.all();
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

  execute({ operations, quota }: Omit<TransactKeysCommand, 'type'>): KeysResult {
    const before = this.used;
    const index = this.index + 1;
    const transaction = new KeyTransaction(this.#entries, index);
    transaction.run(operations);
    const { failures, reports, found } = transaction;
    // A store that is above its quota still accepts every transaction that does not make it grow.
    const unit = (['keys', 'bytes'] as const).find((each) => this.used[each] > Math.max(quota[each], before[each]));
    if (failures.length > 0 || unit) transaction.undo();
    if (failures.length > 0) return { type: 'keys', outcome: 'failed', failures };
    if (unit) return { type: 'keys', outcome: 'full', unit };
    if (transaction.hasChanges) this.#lastIndex = index;
    for (const query of transaction.deleted) this.#deletions.add({ ...query, index });
    return { type: 'keys', outcome: 'applied', reports, found };
  }

  /**
   * Fills an empty store from a snapshot. The entries of a restored backup are older than the founding of this cluster.
   * They get its first index, so that no client sees an index go back, and no `cas` of the old cluster succeeds.
   */
  *restoring(entries: readonly KeyEntry[], deletions: readonly KeyDeletion[]): Sliced<void> {
    const firstIndex = this.#firstIndex;
    for (const entry of entries) {
      const modifyIndex = Math.max(entry.modifyIndex, firstIndex);
      this.#entries.append({ ...entry, modifyIndex });
      this.#lastIndex = Math.max(this.#lastIndex, modifyIndex);
      if (slice.isOver()) yield;
    }
    for (const deletion of deletions) this.#deletions.add(deletion);
    this.#lastIndex = Math.max(this.#lastIndex, deletions.at(-1)?.index ?? 0);
  }
}

export type ReadonlyKeyStore = Omit<KeyStore, 'execute' | 'restoring'>;
