/** A bid is one attempt to get a lock. This file gives the three kinds of locks one interface. */
import type { ClaimRecord } from '../../../src/shared/replicated/locks/locks.ts';
import { type Failure, isFailure, type LockCalls, type Reply } from './surroundings.ts';

export interface Standing {
  readonly state: 'waiting' | 'held' | 'revoked' | 'ended';
  /** Consul's locks have no fencing token. */
  readonly token?: number | undefined;
}

export interface Bid {
  begin(): Reply<Standing>;
  renew(): Reply<Standing>;
  /** @param token is the fencing token of the bid, if it has held the lock */
  end(token: number | undefined): Promise<unknown>;
  /** Takes the lock away as an operator would. Only locks that wait for their holder afterwards have this method. */
  takeAway?(way: 'gently' | 'abruptly'): Promise<unknown>;
}

export interface BidPlan {
  readonly calls: LockCalls;
  readonly lock: string;
  /** No other bid has this id, so a request that arrives late cannot affect a later bid. */
  readonly id: string;
  readonly lifeSeconds: number;
}

export const bidKinds = {
  claim: claimBid,
  session: sessionBid,
  'plain-leader': (plan: BidPlan) => leaderBid(plan, false),
  'confirmed-leader': (plan: BidPlan) => leaderBid(plan, true),
} as const;

export type BidKind = keyof typeof bidKinds;

function claimBid({ calls, lock, id, lifeSeconds }: BidPlan): Bid {
  const standingOf = (reply: ClaimRecord | null | Failure): Standing | Failure => {
    if (isFailure(reply)) return reply;
    return !reply || reply.state === 'refused'
      ? { state: 'ended' }
      : { state: reply.state, token: reply.fencing_token };
  };
  return {
    begin: async () => standingOf(await calls.claim(lock, id, lifeSeconds, true)),
    renew: async () => standingOf(await calls.renewClaim(lock, id)),
    end: () => calls.releaseClaim(lock, id),
    takeAway: () => calls.revoke(lock),
  };
}

function sessionBid({ calls, lock, lifeSeconds }: BidPlan): Bid {
  let session: string | null = null;
  const acquire = async (id: string): Reply<Standing> => {
    const isHeld = await calls.acquireKey(lock, id);
    return isFailure(isHeld) ? isHeld : { state: isHeld ? 'held' : 'waiting' };
  };
  return {
    async begin() {
      const created = await calls.createSession(lifeSeconds);
      if (isFailure(created)) return created;
      session = created.id;
      return acquire(session);
    },
    async renew() {
      const isAlive = session !== null && (await calls.renewSession(session));
      if (isFailure(isAlive)) return isAlive;
      return isAlive && session !== null ? acquire(session) : { state: 'ended' };
    },
    async end() {
      // A session that stays behind blocks its lock for a long time, so the request is repeated.
      for (let attempt = 0; session !== null && attempt < 3; attempt++)
        if (!isFailure(await calls.destroySession(session))) return;
    },
  };
}

function leaderBid({ calls, lock, id, lifeSeconds }: BidPlan, confirmsHandover: boolean): Bid {
  const candidate = { name: lock, id };
  let leaseId: number | undefined;
  const bid: Bid = {
    async begin() {
      const registered = await calls.register({
        ...candidate,
        version: '1.0.0',
        interfaces: { CLI: 'x' },
        ttl: { heartbeat_interval: 1, unhealthy_after: lifeSeconds, remove_after: 2 * lifeSeconds },
        candidate: true,
        // Candidates with and without the environment production must exclude each other.
        ...(id.charCodeAt(id.length - 1) % 2 === 0 && { metadata: { environment: 'production' } }),
        ...(confirmsHandover && { confirms_handover: true }),
      });
      if (isFailure(registered)) return registered;
      leaseId = registered.lease_id;
      return { state: 'waiting' };
    },
    async renew() {
      const reply = leaseId === undefined ? null : await calls.heartbeat(candidate, leaseId);
      if (isFailure(reply)) return reply;
      if (!reply) return { state: 'ended' };
      return reply.leader_token ? { state: 'held', token: reply.leader_token } : { state: 'waiting' };
    },
    async end(token) {
      // Every second leader confirms only after its removal, so that both orders occur.
      if (token !== undefined && token % 2 === 0) await calls.resign(candidate, token);
      if (leaseId !== undefined) await calls.deregister(candidate, leaseId);
      if (token !== undefined && token % 2 === 1) await calls.resign(candidate, token);
    },
  };
  if (!confirmsHandover) return bid;
  return { ...bid, takeAway: (way) => (way === 'gently' ? calls.drain(candidate) : calls.deregister(candidate)) };
}
