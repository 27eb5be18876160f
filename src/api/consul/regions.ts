/** Serves the reads of Consul's API that can ask for the copies of peer regions (docs/consul.md#other-regions). */

import { andThen, type Eventually } from '../../base/eventually.ts';
import type { Listing, ListingScope, ListingView } from '../../model/compat.ts';
import { RegistryError } from '../../model/errors.ts';
import { isPeerRegion, listedDatacenter } from '../../model/regions/listed-regions.ts';
import type { Identity } from '../access/identity.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestReply, RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { parseFreshness, setIndexHeaders, valuesOf } from './requests.ts';
import type { Built } from './views.ts';

/** Returns the regions that the parameter `dc` asks for, as the `datacenter` of a `ListingScope`. */
export function askedDatacenter(request: RestRequest, { datacenter }: CompatOptions): string | undefined {
  const [dc] = valuesOf(request, 'dc');
  return dc ? listedDatacenter(dc, datacenter) : undefined;
}

/** Returns the names of all regions. Consul's clients expect their own datacenter first, and the others by distance. */
export function datacentersOf({ datacenter, service }: CompatOptions): string[] {
  // After a restore or a new `--datacenter`, a remote source can have the name of this cluster.
  return [...new Set([datacenter, ...service.regions().map(({ name }) => name)])];
}

/** Reads a listing, and sets the headers of its response. @throws RegistryError if the scope names an unknown region */
export function readListing<T>(
  request: RestRequest,
  reply: RestReply,
  options: CompatOptions,
  scope: ListingScope,
  view: ListingView<Built<T>>,
): Eventually<Built<T>> {
  // As in Consul, the lists below `agent/` ignore `dc`, `index` and `wait`.
  const [freshness, asked] = scope.of === 'agent' ? [] : [parseFreshness(request), scope.datacenter];
  const shift = indexShiftOf(request.call.identity);
  const longPoll = freshness?.longPoll && { ...freshness.longPoll, after: freshness.longPoll.after - shift };
  return andThen(request.call.run(operations.listing, { scope, view }, { ...freshness, longPoll }), (listing) => {
    const { value, index, stalenessMs } = listing as Listing<Built<T>>;
    const isNamed = asked !== undefined && isPeerRegion(asked);
    if (isNamed && !options.service.region(asked)) throw unknownRegion(options);
    // An empty result from a named region has an age too.
    const ages = (isNamed ? [asked] : value.regions).map((name) => options.service.region(name)?.age ?? 0);
    setIndexHeaders(reply, { index: index + shift, stalenessMs }, Math.round(1_000 * Math.max(0, ...ages)));
    if (request.call.identity.readLimit) reply.header('x-consul-results-filtered-by-acls', 'true');
    return value;
  });
}

/**
 * Returns the number that is added to the indexes of a token. An update that changes what the token sees has no revision,
 * and Consul's clients ignore a response with an index that they know. So such an update must raise the indexes.
 */
function indexShiftOf({ visibilityRevision, updates = 0 }: Identity): number {
  return visibilityRevision === undefined ? 0 : updates;
}

/** The message begins as that of Consul, because clients look for those words. */
function unknownRegion(options: CompatOptions): RegistryError {
  const [own, ...others] = datacentersOf(options);
  const advice =
    others.length === 0
      ? '. Omit ?dc, or start the members with another --datacenter.'
      : `, and has copies of ${others.join(', ')}. Omit ?dc, or use one of these names.`;
  return new RegistryError(
    'service_unavailable',
    `No path to datacenter. This cluster is the datacenter "${own}"${advice}`,
  );
}
