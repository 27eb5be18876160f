import { parseCatalogRegistration, parseCatalogRemoval } from '../../consul/catalog-requests.ts';
import { RegistryError } from '../../model/errors.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { valuesOf } from './requests.ts';

/** The node's `ID` and `TaggedAddresses` are ignored. */
export async function registerInCatalog(request: RestRequest, options: CompatOptions): Promise<void> {
  const input = parseCatalogRegistration(request.body);
  requireDatacenter(request, input.datacenter, options);
  await request.call.run(operations.registerConsulService, input);
}

export async function deregisterFromCatalog(request: RestRequest, options: CompatOptions): Promise<void> {
  const { datacenter, ...input } = parseCatalogRemoval(request.body);
  requireDatacenter(request, datacenter, options);
  await request.call.run(operations.deregisterConsulNode, input);
}

/** A write that was meant for another datacenter must not change this one. */
function requireDatacenter(request: RestRequest, inBody: string, { datacenter }: CompatOptions): void {
  if ([inBody, ...valuesOf(request, 'dc')].every((named) => named === '' || named === datacenter)) return;
  throw new RegistryError(
    'service_unavailable',
    `No path to datacenter. This cluster is the datacenter "${datacenter}". Omit Datacenter and ?dc, or start the members with another --datacenter.`,
  );
}
