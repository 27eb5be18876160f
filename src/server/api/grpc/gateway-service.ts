import type {
  ExtendLeasesRequest,
  GetServicesRequest,
  ServiceLookupResult,
} from '../../../shared/grpc-messages/gateway-messages.ts';
import { listEntryCounter } from '../../../shared/grpc-messages/list-entries.ts';
import { toQueryResponse } from '../../../shared/grpc-messages/query-messages.ts';
import { maxDelayedLeasesPerCall, maxLookupsPerCall } from '../../../shared/model/gateway.ts';
import { parseConsistency } from '../../../shared/model/queries/queries.ts';
import { parseName } from '../../../shared/model/validation/instance-requests.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { operations } from '../operations.ts';
import { refuseLongLists, type Translations, unary } from './calls.ts';
import { encodedPage } from './record-bytes.ts';
import { filterOf } from './services.ts';

/** A lease takes at most 300 bytes in a request. */
const extendLeasesBytes = 300 * maxDelayedLeasesPerCall;

const countLookups = listEntryCounter('manifest.v1.GetServicesRequest');
const countLeases = listEntryCounter('manifest.v1.ExtendLeasesRequest');

/** The methods of the service `manifest.v1.Gateway`. */
export const gatewayMethods: Translations = {
  GetServices: {
    ...unary<GetServicesRequest>(operations.instancesOfEach, async ({ lookups, consistency }, call) => {
      const queries = lookups.map((lookup) => {
        refuseLongLists(lookup);
        return { name: parseName(lookup.name), filter: filterOf(lookup.filter) };
      });
      const found = await call.run(operations.instancesOfEach, queries, { consistency: parseConsistency(consistency) });
      const results: ServiceLookupResult[] = [];
      for (const result of found) {
        results.push({ instances: await encodedPage({}, result.value, call), ...toQueryResponse(result) });
      }
      return { results };
    }),
    check: (message) => checkLength('lookups', countLookups(message), maxLookupsPerCall),
  },
  ExtendLeases: {
    ...unary<ExtendLeasesRequest>(operations.extendLeases, async ({ leases }, call) => ({
      ask_again_ms: await call.run(operations.extendLeases, leases),
    })),
    limitBytes: extendLeasesBytes,
    check: (message) => checkLength('leases', countLeases(message), maxDelayedLeasesPerCall),
  },
};

function checkLength(field: string, length: number, limit: number): void {
  if (length <= limit) return;
  const message = `${field} has more than ${limit} entries. Send several requests.`;
  throw new RegistryError('payload_too_large', message, { field, details: { limit } });
}
