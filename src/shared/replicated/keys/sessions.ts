/** This file has the types of Consul's sessions, which hold locks on keys (docs/consul.md). */

import { RegistryError } from '../errors.ts';

export const maxSessions = 50_000;
export const maxSessionIdCharacters = 64;
export const maxChecksPerSession = 64;

/** The limit for each text of a session, such as its name or the id of a check. */
export const maxSessionTextCharacters = 1_024;

/** A longer lock delay is accepted and shown, but has only this effect, as in Consul. */
const maxLockDelayMs = 60_000;

/** Returns for how long nobody can lock the keys of a session that has ended. */
export function lockDelayMsOf(lockDelayNs: number): number {
  return Math.min(Math.ceil(lockDelayNs / 1e6), maxLockDelayMs);
}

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
  /** The checks of the node that the client named. With a host agent they are in `checks` too, and otherwise they always pass. */
  readonly nodeChecks: readonly string[];
  readonly checks: readonly SessionCheck[];
  /** Identifies the caller that created the session. It is empty for a caller without a token. */
  readonly creator: string;
}

export interface Session extends SessionRequest {
  /** The index of the key store at which the session was created. A renewal does not change it. */
  readonly createIndex: number;
  /** Set from feature level 11 on, if the session was created with the token or through the agent of its node. */
  readonly isOfNode?: true;
  /** Set from feature level 15 on, if the quota was full when the session was created. */
  readonly reserve?: SessionReserve;
}

/** The reserves for elections, which come on top of the quotas. `session-reserves.ts` has their rules. */
export type SessionReserve = 'short' | 'rare';

/** The estimated memory of a session and of one of its checks, without their texts. */
const bytesPerSession = 1_000;
const bytesPerCheck = 350;

function textsOf({ id, name, node, ttlText, creator, nodeChecks, checks }: SessionRequest): string[] {
  const ofChecks = checks.flatMap((each) => [each.name, each.id, each.check, each.shownId]);
  return [id, name, node, ttlText, creator, ...nodeChecks, ...ofChecks];
}

export function memoryOfSession(session: SessionRequest): number {
  const fixed = bytesPerSession + bytesPerCheck * session.checks.length;
  return textsOf(session).reduce((sum, { length }) => sum + 24 + 2 * length, fixed);
}

/** All texts of a session together are limited too, so that its command stays below the size limit of the log. */
const maxSessionCharacters = 16_384;

/** @throws RegistryError if the session must not enter the log */
export function checkSession(session: SessionRequest): void {
  const problem = problemOf(session);
  if (problem) throw new RegistryError('validation_error', problem);
}

function problemOf(session: SessionRequest): string | null {
  const { id, lifeMs, lockDelayNs, behavior, nodeChecks, checks } = session;
  if (id === '' || id.length > maxSessionIdCharacters) return 'The id of the session is empty or too long.';
  if (nodeChecks.length + checks.length > maxChecksPerSession)
    return `A session may have at most ${maxChecksPerSession} checks. Name fewer checks.`;
  const lengths = textsOf(session).map(({ length }) => length);
  if (!lengths.every((length) => length <= maxSessionTextCharacters))
    return `The name of a session, its node and the ids of its checks may each have ${maxSessionTextCharacters} characters. Shorten them.`;
  if (lengths.reduce((sum, length) => sum + length) > maxSessionCharacters)
    return `The texts of a session may have ${maxSessionCharacters} characters together. Name fewer checks.`;
  if (lifeMs !== null && !(Number.isSafeInteger(lifeMs) && lifeMs > 0)) return 'The TTL must be a positive duration.';
  if (!(Number.isSafeInteger(lockDelayNs) && lockDelayNs >= 0)) return 'The LockDelay must be from 0 to 60 s.';
  return behavior === 'release' || behavior === 'delete' ? null : 'The Behavior must be "release" or "delete".';
}
