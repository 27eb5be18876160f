/** The interface through which the APIs read and write Consul's keys (docs/consul.md). */

import type { FailureCause, KeyEntry, KeyOperation, KeysQuery } from '../../replicated/keys/keys.ts';
import type { ServedOptions } from '../service.ts';

/** The default of the option `max-keys`, and the quota below feature level 10. */
export const defaultMaxKeys = 100_000;

/** The greatest value of `max-keys`. It bounds the time of one pass over all keys, during which a member does nothing else. */
export const greatestMaxKeys = 1_000_000;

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
