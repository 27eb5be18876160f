/** The interface through which the APIs manage Consul's sessions (docs/consul.md). */

import type { Session, SessionRequest } from '../../replicated/keys/sessions.ts';
import type { ServedOptions } from '../service.ts';

export interface FoundSessions {
  readonly sessions: readonly Session[];
  /** The index of the last creation or end of any session. It is never 0. */
  readonly index: number;
  /** How far the result may lag behind the leader. It is `null` for a linearizable read. */
  readonly stalenessMs: number | null;
}

/** With this query parameter, each session of a list has the field `ManifestRights`, which the web UI needs. */
export const sessionRightsParameter = 'manifest-rights';

/** What the caller may do with a session. That depends on its creator and its keys, which Consul's format omits. */
export interface SessionRights {
  readonly MayEnd: boolean;
  /** If true, the caller's token belongs to another node, and cannot change the keys that the session has locked. */
  readonly IsOfOtherNode: boolean;
}

/** Decides whether the caller may use a session that holds these keys, and throws if it may not. */
export type SessionGuard = (session: Session, heldKeys: Iterable<string>) => void;

/** The sessions of a cluster, as a member serves them. */
export interface SessionService {
  /** @throws RegistryError if the quota is exceeded, or if a check is unknown or critical */
  create(request: SessionRequest, options: ServedOptions): Promise<Session>;
  /** @returns `null` if the session has ended */
  renew(id: string, guard: SessionGuard, options: ServedOptions): Promise<Session | null>;
  /** Applies the guard to the session, unless the session has ended. */
  authorize(id: string, guard: SessionGuard, options: ServedOptions): Promise<void>;
  /** Ends the session and frees its keys in one log entry. It is no error if the session has ended already. */
  destroy(id: string, guard: SessionGuard, options: ServedOptions): Promise<void>;
  /** Returns the keys that a session has locked, by this member's own state. */
  heldKeys(id: string): Iterable<string>;
  /** A read with `options.longPoll` first waits until the index of the result is above `after`. */
  read(query: { readonly id?: string; readonly node?: string }, options: ServedOptions): Promise<FoundSessions>;
}
