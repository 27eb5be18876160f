/** This file connects `sync manifest` to its peer region, and checks that it may follow that region. */

import { RegistryCalls } from '../../client/calls/registry-calls.ts';
import { readCertificates } from '../../client/environment-settings.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { sourceName } from '../../shared/model/validation/source-requests.ts';
import { datacenterKeywords } from '../../shared/replicated/datacenters.ts';
import { nameOfRegion, regionText } from '../../sync/regions/region-errors.ts';
import { regionTransport } from '../../sync/regions/region-transport.ts';
import { followTokenOption } from '../options/connection-options.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';

export interface PeerRegionFlags {
  readonly fromCa?: string;
  readonly fromTokenFile?: string;
}

/**
 * Returns the calls of the peer region. They use neither the credentials of the local registry nor the variables that
 * name them. They also use only the given addresses, because those that members advertise are meant for their own region.
 * @throws CommandError for an invalid option
 */
export async function connectToRegion(urls: string, flags: PeerRegionFlags, timeoutMs: number): Promise<RegistryCalls> {
  const { fromCa, fromTokenFile } = flags;
  const authToken = fromTokenFile === undefined ? '' : await followTokenOption(fromTokenFile, '--from-token-file');
  const ca = orUsageError('', () => (fromCa === undefined ? undefined : readCertificates(fromCa, '--from-ca')));
  const addresses = urls.split(',').flatMap((address) => address.trim() || []);
  const settings = { authToken, ca, timeoutMs, discover: false };
  return orUsageError('URLS: ', () => new RegistryCalls(regionTransport, addresses, settings));
}

/** @throws CommandError if the name of the peer region cannot be the name of its source */
export function deriveSourceName(region: ClusterStatus): string {
  const datacenter = nameOfRegion(region);
  if (sourceName.safeParse(datacenter).success && !datacenterKeywords.includes(datacenter)) return datacenter;
  const message = `the name of the peer region, "${regionText(datacenter, 64)}", cannot be the name of a source`;
  throw usageError(message, 'choose another name with --source, such as --source us');
}

/** @throws CommandError if the local cluster must not follow the peer region */
export function checkRegions(local: ClusterStatus, region: ClusterStatus): void {
  if (local.cluster_identity !== null && local.cluster_identity === region.cluster_identity) {
    const hint = 'URLS must name members of the other region, and --url members of the region that gets the copies';
    throw usageError('a cluster cannot follow itself', hint);
  }
  if (region.datacenter !== undefined && region.datacenter === local.datacenter) {
    const hint = 'start the members of each region with its own --datacenter, such as eu and us';
    throw usageError(`both regions have the name "${regionText(region.datacenter, 64)}"`, hint);
  }
}
