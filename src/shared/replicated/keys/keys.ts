/** This file has the types of Consul's keys, which hold configuration and coordinate programs (docs/consul.md). */

/**
 * Consul's limit for one value, and for all values of a transaction together. A whole command has its own limit,
 * `maxKeysCommandBytes`.
 */
export const maxValueBytes = 512 * 1024;

/** This limit is Consul's. */
export const maxOperationsPerTransaction = 128;

/** Consul before 1.14, and Manifest below feature level 10, accept only this many operations in a transaction. */
export const maxOperationsOfOlderReleases = 64;

/** The limit for the name of a key, in UTF-8. */
export const maxKeyBytes = 2_048;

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
  'missing' | 'exists' | 'stale' | 'too-many' | 'invalid-session' | 'locked' | 'lock-delay' | 'not-holder';

export interface KeysQuery {
  readonly key: string;
  /** If true, the query selects all keys that begin with `key`. */
  readonly isPrefix: boolean;
  /** If true, the response will have no values, so no memory is reserved for them. */
  readonly namesOnly?: boolean | undefined;
  /** With this field, a prefix selects only the first key of each folder. A folder ends with the first separator behind the prefix. */
  readonly folders?: { readonly separator: string; readonly omittedPrefix?: string | undefined } | undefined;
}

/** Returns a key up to and including the first separator behind a prefix, or `undefined` if it has none there. */
export function folderOf(key: string, prefix: string, separator: string): string | undefined {
  const at = separator === '' ? -1 : key.indexOf(separator, prefix.length);
  return at < 0 ? undefined : key.slice(0, at + separator.length);
}
