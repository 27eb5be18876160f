/** The clients in this folder run in the simulator and in the chaos run. This file has what both must provide. */
import type { ClaimRecord } from '../../../src/shared/replicated/locks/locks.ts';
import type { SimulatedRandom } from '../random.ts';

/** A request that is `rejected` has certainly had no effect. One that is `unknown` may take effect at any later time. */
export type Failure = 'rejected' | 'unknown';

export type Reply<T> = Promise<T | Failure>;

export const isFailure = (reply: unknown): reply is Failure => reply === 'rejected' || reply === 'unknown';

export interface Candidate {
  readonly name: string;
  readonly id: string;
}

/** Each call sends one request to one member, and never repeats it. The result `null` means "not found". */
export interface LockCalls {
  readKey(key: string): Reply<{ readonly value: string; readonly index: number } | null>;
  /** With `index`, the write is a compare-and-set. */
  setKey(key: string, value: string, index?: number): Reply<boolean>;
  deleteKey(key: string): Reply<boolean>;

  claim(name: string, id: string, ttl: number, queue: boolean): Reply<ClaimRecord>;
  renewClaim(name: string, id: string): Reply<ClaimRecord | null>;
  readClaim(name: string, id: string): Reply<ClaimRecord | null>;
  releaseClaim(name: string, id: string): Reply<boolean>;
  revoke(name: string): Reply<unknown>;

  /** @param lifeSeconds is twice the TTL of the session */
  createSession(lifeSeconds: number): Reply<{ readonly id: string }>;
  renewSession(id: string): Reply<boolean>;
  /** The result is false if another session holds the key, and also if this session has ended. */
  acquireKey(key: string, session: string): Reply<boolean>;
  destroySession(id: string): Reply<unknown>;

  register(registration: object): Reply<{ readonly lease_id: number }>;
  heartbeat(candidate: Candidate, leaseId: number): Reply<{ readonly leader_token?: number | undefined } | null>;
  /** Resigns with `stopped: true`. */
  resign(candidate: Candidate, token: number): Reply<unknown>;
  deregister(candidate: Candidate, leaseId?: number): Reply<unknown>;
  drain(candidate: Candidate): Reply<unknown>;

  /** The result is false if the service's minimum forbids the drain. */
  setDraining(instance: Candidate, draining: boolean): Reply<boolean>;
  /** Reads the ids of the service's instances that drain. */
  drainingOf(service: string): Reply<string[]>;
}

export interface ClientSurroundings {
  readonly calls: LockCalls;
  readonly random: SimulatedRandom;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  violate(check: string, message: string): void;
}
