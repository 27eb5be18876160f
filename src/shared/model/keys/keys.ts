/** This file has the types of Consul's keys, which hold configuration and coordinate programs (docs/consul.md). */

import type { ServedOptions } from '../service.ts';

/** These limits are Consul's. */
export const maxValueBytes = 512 * 1024;
export const maxOperationsPerTransaction = 128;

/** Consul before 1.14, and Manifest below feature level 10, accept only this many operations in a transaction. */
export const maxOperationsOfOlderReleases = 64;

/** The limit for the name of a key, in UTF-8. */
export const maxKeyBytes = 2_048;

/** The default of the option `max-keys`, and the quota below feature level 10. */
export const defaultMaxKeys = 100_000;

/** The greatest value of `max-keys`. It bounds the time of one pass over all keys, during which a member does nothing else. */
export const greatestMaxKeys = 1_000_000;

/** The reads of one transaction may find this many entries. The state machine applies this limit, so it is no option. */
export const maxEntriesPerTransaction = 100_000;

/** A key with its value. The indexes are those that Consul's API shows. */
export interface KeyEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** An unsigned 64-bit number in decimal digits, because a JavaScript number would round it. */
  readonly flags: string;
  readonly createIndex: number;
  readonly modifyIndex: number;
  /** How often a session has acquired the key. */
  readonly lockIndex: number;
  /** The id of the session that holds the key's lock. */
  readonly session?: string;
}

type KeyContent = Pick<KeyEntry, 'key' | 'value' | 'flags'>;

/** One step of a transaction. A single write is a transaction with one step. The verbs have Consul's names. */
export type KeyOperation =
  | ({ readonly verb: 'set' } & KeyContent)
  | ({ readonly verb: 'cas'; readonly index: number } & KeyContent)
  | ({ readonly verb: 'lock' | 'unlock'; readonly session: string } & KeyContent)
  | { readonly verb: 'check-session'; readonly key: string; readonly session: string }
  | { readonly verb: 'delete-cas' | 'check-index'; readonly key: string; readonly index: number }
  | {
      readonly verb: 'get' | 'get-or-empty' | 'get-tree' | 'delete' | 'delete-tree' | 'check-not-exists';
      readonly key: string;
    };

/**
 * Why a step of a transaction failed. A `lock` fails with `invalid-session`, with `locked` if another session holds the
 * key, or with `lock-delay`, which also covers the pause after a restore. An `unlock` or a `check-session` fails with
 * `not-holder`.
 */
export type FailureCause =
  | 'missing'
  | 'exists'
  | 'stale'
  | 'too-many'
  | 'invalid-session'
  | 'locked'
  | 'lock-delay'
  | 'not-holder';

/** All steps of a transaction take effect, or none does. */
export type TransactionResult = {
  /** How far a transaction without writes may lag behind the leader. It is absent for a linearizable result. */
  readonly stalenessMs?: number;
} & (
  | {
      readonly isApplied: true;
      /** The entries that the steps produced, in their order. Only the verbs that begin with `get` return values. */
      readonly entries: readonly KeyEntry[];
    }
  | {
      readonly isApplied: false;
      readonly failures: readonly { readonly position: number; readonly cause: FailureCause; readonly what: string }[];
    }
);

export interface KeysQuery {
  readonly key: string;
  /** If true, the query selects all keys that begin with `key`. */
  readonly isPrefix: boolean;
  /** If true, the response will have no values, so no memory is reserved for them. */
  readonly namesOnly?: boolean | undefined;
}

export interface FoundKeys {
  /** The entries are sorted by the UTF-8 bytes of their keys. */
  readonly entries: readonly KeyEntry[];
  /** The index of the last write or deletion that can have changed this result. It is never 0. */
  readonly index: number;
  /** How far the result may lag behind the leader. It is `null` for a linearizable read. */
  readonly stalenessMs: number | null;
}

/** The keys of a cluster, as a member serves them. The caller has already checked the rights of the client. */
export interface KeyService {
  /** A read with `options.longPoll` first waits until the index of the result is above `after`. */
  read(query: KeysQuery, options: ServedOptions): Promise<FoundKeys>;
  /** @throws RegistryError if a limit or the quota is exceeded; nothing has changed then */
  transact(operations: readonly KeyOperation[], options: ServedOptions): Promise<TransactionResult>;
}
