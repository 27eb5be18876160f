/** Translates the name of a region in DNS, xDS or Consul's API into the `datacenter` of a `ListingScope`. */

import { allDatacenters, localDatacenter, nearestDatacenter, normalDatacenter } from '../../replicated/datacenters.ts';

/** Returns `undefined` for this cluster. Its own name wins even if it is a keyword, because clients already send that name. */
export function listedDatacenter(asked: string, own: string): string | undefined {
  return asked === own || asked === localDatacenter ? undefined : normalDatacenter(asked);
}

/** Returns whether the `datacenter` of a scope names a single other region, which need not exist. */
export function isPeerRegion(datacenter: string): boolean {
  return datacenter !== allDatacenters && datacenter !== nearestDatacenter;
}
