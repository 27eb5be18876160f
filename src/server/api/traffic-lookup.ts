/**
 * Finds the instances of a service that get a caller's traffic, for REST, gRPC and MCP. It needs only the fields of the
 * records, so it works in a member, in a gateway and over a client.
 */

import { andThen, type Eventually } from '../../shared/base/eventually.ts';
import type { ServiceLookup } from '../../shared/model/gateway.ts';
import { nearestRecords } from '../../shared/model/regions/nearest.ts';
import { boundaryTextOfRecords } from '../../shared/model/selector/boundary-text.ts';
import { callerOfRecords } from '../../shared/model/selector/caller.ts';
import { namesPlaceFor } from '../../shared/model/selector/named-places.ts';
import { reachedRecords } from '../../shared/model/selector/reach.ts';
import type { ReadResponse } from '../../shared/model/service.ts';
import { allDatacenters, nearestDatacenter } from '../../shared/replicated/datacenters.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { Call } from './call.ts';
import type { Freshness } from './call-options.ts';
import { operations } from './operations.ts';

export interface ReachedInstances {
  /** The lookup's result with the instances of all environments that the caller sees. */
  readonly found: ReadResponse<readonly InstanceRecord[]>;
  readonly reached: readonly InstanceRecord[];
}

/** A member adds these fields whenever the caller or a claim can change the choice. */
const needsChoice = ({ claims, caller }: InstanceRecord): boolean => claims !== undefined || caller !== undefined;

export function findReached(
  reader: Pick<Call, 'run'>,
  lookup: ServiceLookup,
  freshness?: Freshness,
): Eventually<ReachedInstances> {
  const { name, filter } = lookup;
  return andThen(reader.run(operations.instances, lookup, freshness), (found): Eventually<ReachedInstances> => {
    if (!found.value.some(needsChoice) || namesPlaceFor(callerOfRecords(found.value, 'plain'), filter))
      return { found, reached: found.value };
    if (filter.datacenter !== nearestDatacenter) return { found, reached: reachedRecords(found.value, 'plain') };
    // The nearest region may have only the instances of another environment, so the environment is chosen first.
    const everywhere = { name, filter: { ...filter, datacenter: allDatacenters } };
    return andThen(reader.run(operations.instances, everywhere, { consistency: freshness?.consistency }), (all) => {
      const reached = nearestRecords(reachedRecords(all.value, 'plain'));
      return { found: reached.some(({ datacenter }) => datacenter) ? all : { ...all, copy_age: undefined }, reached };
    });
  });
}

/** Explains why the caller has reached no instance, if the boundary of its environment is the reason. */
export function refusalOf({ found, reached }: ReachedInstances): string | undefined {
  return reached.length === 0 ? boundaryTextOfRecords(found.value, 'plain') : undefined;
}
