/** Serves the reads of Consul's API that can ask for the copies of peer regions (docs/consul.md#other-regions). */

import { andThen, type Eventually } from '../../../shared/base/eventually.ts';
import type { Listing, ListingScope, ListingView } from '../../../shared/model/consul/compat-service.ts';
import { isPeerRegion, listedDatacenter } from '../../../shared/model/regions/listed-regions.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { ChangedRights } from '../access/access.ts';
import type { Identity } from '../access/identity.ts';
import { visibilityOf } from '../access/token-visibility.ts';
import type { CompatOptions } from '../api-options.ts';
import type { Call } from '../call.ts';
import type { Freshness } from '../call-options.ts';
import type { RestReply, RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { parseFreshness, parseWaitMs, refuseOtherDatacenter, setIndexHeaders, valuesOf } from './requests.ts';
import type { Built } from './views.ts';

/** Returns the regions that the parameter `dc` asks for, as the `datacenter` of a `ListingScope`. */
export function askedDatacenter(request: RestRequest, { datacenter }: CompatOptions): string | undefined {
  const [dc] = valuesOf(request, 'dc');
  return dc ? listedDatacenter(dc, datacenter) : undefined;
}

/**
 * A client sends its datacenter with every request. So `nearest` and `all`, which include this cluster, must read its members.
 * @throws RegistryError if the parameter `dc` names one other region
 */
export function refuseMembersOfOtherRegion(request: RestRequest, options: CompatOptions): void {
  const asked = askedDatacenter(request, options);
  if (asked !== undefined && isPeerRegion(asked)) refuseOtherDatacenter(request, options.datacenter);
}

/** Returns the names of all regions. Consul's clients expect their own datacenter first, and the others by distance. */
export function datacentersOf({ datacenter, service }: CompatOptions): string[] {
  // After a restore or a new `--datacenter`, a remote source can have the name of this cluster.
  return [...new Set([datacenter, ...service.regions().map(({ name }) => name)])];
}

/**
 * Reads a listing, and sets the headers of its response.
 * @param isKnown makes the query block by content and not by index: it waits while the client already has the body
 * @throws RegistryError if the scope names an unknown region
 */
export function readListing<T>(
  request: RestRequest,
  reply: RestReply,
  options: CompatOptions,
  scope: ListingScope,
  view: ListingView<Built<T>>,
  isKnown?: (body: T) => boolean,
): Eventually<Built<T>> {
  // As in Consul, the lists below `agent/` ignore `dc`, `index` and `wait`.
  const [freshness, asked] = scope.of === 'agent' ? [] : [parseFreshness(request), scope.datacenter];
  const reading = isKnown
    ? waitForOtherBody(request, { scope, view }, isKnown)
    : runListing(request.call, { scope, view }, freshness);
  return andThen(reading, (listing) => {
    const shift = indexShiftOf(request.call.identity);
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

/** Repeats a blocking query until its body is new to the client, or until the time in the parameter `wait` is over. */
async function waitForOtherBody<T>(
  request: RestRequest,
  input: { readonly scope: ListingScope; readonly view: ListingView<Built<T>> },
  isKnown: (body: T) => boolean,
): Promise<Listing<unknown>> {
  const { call } = request;
  const untilMs = performance.now() + parseWaitMs(request);
  let listing = await runListing(call, input, undefined);
  for (;;) {
    const { value, index } = listing as Listing<Built<T>>;
    const waitMs = untilMs - performance.now();
    if (!isKnown(value.body) || waitMs <= 0 || call.signal.aborted) return listing;
    listing = await runListing(call, input, { longPoll: { after: index + indexShiftOf(call.identity), waitMs } });
    // A query that has ended without a change would end at once again.
    if (listing.index === index) return listing;
  }
}

/** Consul's clients report a failed query as an error, so a blocking query whose token changes responds with the new rights. */
function runListing(
  call: Call,
  input: { readonly scope: ListingScope; readonly view: ListingView<unknown> },
  freshness: Freshness | undefined,
): Eventually<Listing<unknown>> {
  if (!freshness?.longPoll) return call.run(operations.listing, input, freshness);
  const longPoll = { ...freshness.longPoll, after: freshness.longPoll.after - indexShiftOf(call.identity) };
  return Promise.resolve(call.run(operations.listing, input, { ...freshness, longPoll })).catch((error: unknown) => {
    if (!(error instanceof ChangedRights)) throw error;
    call.admit(operations.listing);
    return call.run(operations.listing, input, { ...freshness, longPoll: undefined });
  });
}

/** The shifts stay small, because some clients read an index into 31 bits. */
const shiftPerUpdate = 2 ** 14;

/**
 * Returns the number that is added to the indexes of a token. Consul's clients ignore a response with an index that they
 * know, and neither the update nor the replacement of a token has a revision. So each visibility has its own indexes, and
 * an update raises them.
 */
function indexShiftOf(identity: Identity): number {
  const { visibilityRevision, updates = 0 } = identity;
  const { id } = visibilityOf(identity);
  const ofVisibility = id === undefined ? 0 : 1 + (Number.parseInt(id.slice(0, 8), 16) % (shiftPerUpdate - 1));
  return ofVisibility + (visibilityRevision === undefined ? 0 : updates * shiftPerUpdate);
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
