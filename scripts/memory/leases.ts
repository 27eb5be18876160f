/** This file fills a member with claims or sessions, until it refuses more. */
import { claimTtl, maxClaimsPerLock, maxOwnerCharacters } from '../../src/shared/replicated/locks/locks.ts';
import { call, type RestAnswer } from '../../test/harness/rest.ts';
import { claimId, largeService } from './requests.ts';

/** `claims` has one lock for each claim, and `queued` has locks with full queues. */
export const leaseConditions = ['claims', 'queued', 'sessions'] as const;
export type LeaseCondition = (typeof leaseConditions)[number];

/** One character beyond Latin-1 doubles the memory of a string. */
const longText = (i: number) => `€${i}`.padEnd(maxOwnerCharacters, 'x');

function claim(url: string, lock: string, id: string, i: number): Promise<RestAnswer> {
  return call(url, 'PUT', `/v1/locks/${lock}/claims/${id}`, { ttl: claimTtl.max, owner: longText(i) });
}

const longId = (i: number) => String(i).padStart(64, '0');

const create: Readonly<Record<LeaseCondition, (url: string, i: number) => Promise<RestAnswer>>> = {
  claims: (url, i) => claim(url, `lock-${i}`.padEnd(60, 'x'), longId(i), i),
  queued: (url, i) => claim(url, `lock-${Math.floor(i / maxClaimsPerLock)}`, longId(i), i),
  sessions: (url, i) => call(url, 'PUT', '/v1/session/create', { Name: longText(i), TTL: '1h' }),
};

/**
 * Afterwards, the claim that the requests name is waiting, so their long polls stay open.
 * @returns how many claims or sessions the member has accepted
 * @throws Error if the member stops accepting them for another reason than a quota
 */
export async function fillWithLeases(url: string, condition: LeaseCondition): Promise<number> {
  for (const id of [longId(0), claimId]) await claim(url, largeService, id, 0);
  let [sent, accepted] = [0, 0];
  const write = async () => {
    for (;;) {
      const { status, body } = await create[condition](url, sent++);
      if (status === 429) return;
      if (status !== 200) throw new Error(`Filling with ${condition} got ${status}: ${JSON.stringify(body)}`);
      accepted++;
    }
  };
  await Promise.all(Array.from({ length: 32 }, write));
  return accepted;
}
