import type { PauseDetector } from '../../member/leases/pause-detector.ts';
import type { SourceService } from '../../shared/model/sources/source-service.ts';
import { parseOpenSource, parseSourceKey } from '../../shared/model/validation/source-requests.ts';

/**
 * The sources as a gateway offers them. Each request is validated first, because protobuf would drop unknown fields and
 * convert values of a wrong type. Like a member, it rejects writes that may have waited while its process was paused.
 * @param members the sources of the cluster, as the gRPC client reaches them
 */
export function gatewaySources(members: SourceService, pauses: Pick<PauseDetector, 'rejectOldWrite'>): SourceService {
  return {
    async open(input, options) {
      pauses.rejectOldWrite(options?.arrivedMs);
      return members.open(parseOpenSource(input), options);
    },
    // The operation `changeSource` has validated the change, and has taken out its invalid items.
    async change(change, options) {
      pauses.rejectOldWrite(options?.arrivedMs);
      return members.change(change, options);
    },
    async delete(input, options) {
      pauses.rejectOldWrite(options?.arrivedMs);
      return members.delete(parseSourceKey(input), options);
    },
    list: (options) => members.list(options),
  };
}
