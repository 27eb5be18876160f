import { copyOf } from '../../../shared/base/own-memory.ts';
import {
  type KeyEntry,
  type KeyOperation,
  type KeysQuery,
  maxEntriesPerTransaction,
} from '../../../shared/replicated/keys/keys.ts';
import { isOnTree, type StepFailure, type StepReport } from '../../../shared/replicated/keys/transactions.ts';
import type { SortedEntries } from './sorted-entries.ts';

/** What the `lock` step must know about the state outside the key store. */
export interface LockRules {
  /** Whether the pause after a restore is still running. */
  readonly isPaused: boolean;
  /** The lease clock, by which lock delays end. */
  readonly leaseMs: number;
  hasSession(id: string): boolean;
}

type Holding = Pick<KeyEntry, 'lockIndex' | 'session'>;

const neverLocked: Holding = { lockIndex: 0 };

/** Runs the steps of one transaction on the entries, and can undo them. Each step sees the effects of earlier steps. */
export class KeyTransaction {
  readonly reports: StepReport[] = [];
  readonly failures: StepFailure[] = [];
  readonly found: (readonly KeyEntry[])[] = [];
  /** The keys and prefixes whose deletion removed something. */
  readonly deleted: KeysQuery[] = [];
  readonly #undo: [KeysQuery, readonly KeyEntry[]][] = [];
  readonly #entries: SortedEntries;
  readonly #index: number;
  readonly #rules: LockRules;
  readonly #isDelayed: (key: string) => boolean;
  #foundEntries = 0;

  /** @param index the index that all changes of this transaction get */
  constructor(entries: SortedEntries, index: number, rules: LockRules, isDelayed: (key: string) => boolean) {
    this.#rules = rules;
    this.#isDelayed = isDelayed;
    this.#entries = entries;
    this.#index = index;
  }

  get hasChanges(): boolean {
    return this.#undo.length > 0;
  }

  /** The steps after a failure run as well, because Consul reports all failures of a transaction. */
  run(operations: readonly KeyOperation[]): void {
    for (const [position, step] of operations.entries()) {
      this.found.push([]);
      const cause = this.#step(step, position);
      if (cause) this.failures.push({ position, cause });
    }
  }

  undo(): void {
    for (const [query, entries] of this.#undo.splice(0).reverse()) this.#entries.replace(query, entries);
  }

  #step(step: KeyOperation, position: number): StepFailure['cause'] | null {
    const query = { key: step.key, isPrefix: isOnTree(step) };
    const current = this.#entries.find(step.key);
    switch (step.verb) {
      case 'get':
        return current ? this.#read(query, position) : 'missing';
      case 'get-or-empty':
      case 'get-tree':
        return this.#read(query, position);
      case 'check-not-exists':
        return current ? 'exists' : null;
      case 'check-index':
        if (!current) return 'missing';
        return current.modifyIndex === step.index ? this.#report(current, position) : 'stale';
      case 'set':
        return this.#report(this.#store(step, current), position);
      case 'cas':
        return (current?.modifyIndex ?? 0) === step.index
          ? this.#report(this.#store(step, current), position)
          : 'stale';
      case 'lock':
        return this.#lock(step, current, position);
      case 'unlock':
        if (current?.session !== step.session) return 'not-holder';
        return this.#report(this.#store(step, current, { lockIndex: current.lockIndex }), position);
      case 'check-session':
        if (!current) return 'missing';
        return current.session === step.session ? this.#report(current, position) : 'not-holder';
      case 'delete-cas':
        return current && current.modifyIndex !== step.index ? 'stale' : this.#delete(query);
      case 'delete':
      case 'delete-tree':
        return this.#delete(query);
    }
  }

  #lock(
    step: Extract<KeyOperation, { verb: 'lock' | 'unlock' }>,
    current: KeyEntry | undefined,
    position: number,
  ): StepFailure['cause'] | null {
    const { key, session } = step;
    const isValid = this.#rules.hasSession(session);
    // Consul looks at the delay before the session. During the pause, a client must learn that its session has ended.
    if (this.#rules.isPaused) return isValid ? 'lock-delay' : 'invalid-session';
    if (this.#isDelayed(key)) return 'lock-delay';
    if (!isValid) return 'invalid-session';
    if (current?.session === session) return this.#report(this.#store(step, current), position);
    if (current?.session !== undefined) return 'locked';
    return this.#report(this.#store(step, current, { lockIndex: (current?.lockIndex ?? 0) + 1, session }), position);
  }

  #read(query: KeysQuery, position: number): 'too-many' | null {
    this.#foundEntries += this.#entries.count(query);
    if (this.#foundEntries > maxEntriesPerTransaction) return 'too-many';
    this.found[position] = this.#entries.select(query);
    return null;
  }

  #report({ flags, createIndex, modifyIndex, lockIndex, session }: KeyEntry, position: number): null {
    this.reports.push({ position, flags, createIndex, modifyIndex, lockIndex, ...(session && { session }) });
    return null;
  }

  /** Locks are advisory, so a plain write succeeds on a locked key, and keeps its holder. */
  #store(
    { key, value, flags }: Pick<KeyEntry, 'key' | 'value' | 'flags'>,
    current: KeyEntry | undefined,
    { lockIndex, session }: Holding = current ?? neverLocked,
  ): KeyEntry {
    // A `set` that changes nothing reports the stored index. Consul 1.7.3 reports a new one, but keeps the old one.
    if (current?.flags === flags && current.session === session && Buffer.compare(current.value, value) === 0)
      return current;
    const createIndex = current?.createIndex ?? this.#index;
    // The value is a view of a block of the log, and would keep that whole block in memory.
    const entry = {
      key,
      value: copyOf(value),
      flags,
      createIndex,
      modifyIndex: this.#index,
      lockIndex,
      ...(session && { session }),
    };
    const query = { key, isPrefix: false };
    this.#undo.push([query, this.#entries.replace(query, [entry])]);
    return entry;
  }

  #delete(query: KeysQuery): null {
    if (this.#entries.count(query) === 0) return null;
    this.#undo.push([query, this.#entries.replace(query, [])]);
    this.deleted.push(query);
    return null;
  }
}
