import type { PauseDetector } from '../../member/leases/pause-detector.ts';
import {
  parseClaimKey,
  parseClaimRequest,
  parseClaimWait,
  parseRevocation,
} from '../../shared/model/locks/lock-requests.ts';
import type { LockService } from '../../shared/model/locks/lock-service.ts';

/**
 * The locks as a gateway offers them. It validates each request first, because protobuf would drop unknown fields and
 * convert values of a wrong type. Like a member, it rejects writes that may have waited while its process was paused.
 * @param members the locks of the cluster, as the gRPC client reaches them
 */
export function gatewayLocks(members: LockService, pauses: Pick<PauseDetector, 'rejectOldWrite'>): LockService {
  return {
    async claim(input, options) {
      pauses.rejectOldWrite(options?.arrivedMs);
      return members.claim(parseClaimRequest(input), options);
    },
    async renew(input, options) {
      const claim = parseClaimKey(input);
      // Nothing else would limit the memory of the calls to the members.
      if (options?.overLimit) throw options.overLimit;
      return members.renew(claim, options);
    },
    awaitClaim: async (input, options) => members.awaitClaim(parseClaimWait(input), options),
    // A late release is harmless, because it can end only the caller's own claim.
    release: async (input, options) => members.release(parseClaimKey(input), options),
    async revoke(input, options) {
      pauses.rejectOldWrite(options?.arrivedMs);
      return members.revoke(parseRevocation(input), options);
    },
    list: (query, options) => members.list(query, options),
  };
}
