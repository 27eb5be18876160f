/** This file has the types of Consul's sessions, which hold locks on keys (docs/keys.md). */

import type { ServedOptions } from '../service.ts';

export const maxSessions = 50_000;

/** A check of an instance. The session ends when the check becomes critical, or when the instance loses the check. */
export interface SessionCheck {
  readonly name: string;
  readonly id: string;
  /** The id of the check in the instance's registration. */
  readonly check: string;
  /** The id under which Consul's client knows the check. */
  readonly shownId: string;
}

export interface SessionRequest {
  /** A random UUID, which the member that receives the request creates. */
  readonly id: string;
  readonly name: string;
  readonly node: string;
  /** The TTL as the client wrote it, such as `15.0s`. It is empty if the session has no TTL. */
  readonly ttlText: string;
  /** How long the session lasts without a renewal, which is twice its TTL as in Consul. `null` means for ever. */
  readonly lifeMs: number | null;
  readonly lockDelayNs: number;
  readonly behavior: 'release' | 'delete';
  /** The checks of the node that the client named. They always pass, and are kept only to be shown. */
  readonly nodeChecks: readonly string[];
  readonly checks: readonly SessionCheck[];
  /** The name of the identity that created the session; empty for a caller without a token. */
  readonly creator: string;
}

export interface Session extends SessionRequest {
  /** The index of the key store at which the session was created. A renewal does not change it. */
  readonly createIndex: number;
}

export interface FoundSessions {
  readonly sessions: readonly Session[];
  /** The index of the last creation or end of any session. It is never 0. */
  readonly index: number;
  /** How far the result may lag behind the leader. It is `null` for a linearizable read. */
  readonly stalenessMs: number | null;
}

/** Decides whether the caller may renew or destroy a session that holds these keys, and throws if it may not. */
export type SessionGuard = (session: Session, heldKeys: Iterable<string>) => void;

/** The sessions of a cluster, as a member serves them. */
export interface SessionService {
  /** @throws RegistryError if the quota is exceeded, or if a check is unknown or critical */
  create(request: SessionRequest, options: ServedOptions): Promise<Session>;
  /** @returns `null` if the session has ended */
  renew(id: string, guard: SessionGuard, options: ServedOptions): Promise<Session | null>;
  /** Ends the session and frees its keys in one log entry. It is no error if the session has ended already. */
  destroy(id: string, guard: SessionGuard, options: ServedOptions): Promise<void>;
  /** With `options.longPoll`, it first waits until the index of the result is above `after`. */
  read(query: { readonly id?: string; readonly node?: string }, options: ServedOptions): Promise<FoundSessions>;
}
