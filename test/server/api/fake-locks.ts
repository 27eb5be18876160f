import {
  parseClaimKey,
  parseClaimRequest,
  parseClaimWait,
  parseRevocation,
} from '../../../src/shared/model/locks/lock-requests.ts';
import type { LockService } from '../../../src/shared/model/locks/lock-service.ts';
import type { CallOptions } from '../../../src/shared/model/service.ts';
import type { ClaimRecord, LockKey } from '../../../src/shared/replicated/locks/locks.ts';
import type { FakeRegistry } from './fake-registry.ts';

/**
 * Locks with the real validation, on which every claim holds. The tests of rights and protocols use them.
 * @param registry records the options of each call, and says whether the calls fail
 */
export function fakeLocks(registry: Pick<FakeRegistry, 'seen' | 'failure'>): LockService {
  const held = ({ name }: LockKey): ClaimRecord => ({ name, state: 'held', fencing_token: 1, ahead: 0, ttl: 15 });
  const noting =
    <In, Out>(respond: (input: In) => Out) =>
    async (input: In, options: CallOptions = {}): Promise<Out> => {
      registry.seen.push(options);
      if (registry.failure) throw registry.failure;
      return respond(input);
    };
  return {
    claim: noting((input) => held(parseClaimRequest(input))),
    renew: noting((input) => held(parseClaimKey(input))),
    awaitClaim: noting((input) => held(parseClaimWait(input))),
    release: noting((input) => ({ released: Boolean(parseClaimKey(input)) })),
    revoke: noting((input) => ({ ...parseRevocation(input), waiting: 0, next: [] })),
    list: noting(() => ({ value: { locks: [], total: 0, next: null }, revision: 0, leader: null, staleness_ms: null })),
  };
}
