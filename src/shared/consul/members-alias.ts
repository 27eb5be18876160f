/**
 * Consul lists its servers as the service `consul`, and programs without an agent find a server under that name. So DNS and
 * Consul's API answer a request for this name with the members. The alias is in no list of services, because Traefik and
 * Prometheus would take it for one of the user's services.
 */

import type { ServiceScope } from '../model/consul/compat-service.ts';
import { distinctName, nativeName } from '../model/consul/native-names.ts';
import { membersService } from '../replicated/members-service.ts';

/** Consul lists its own servers under this name. */
export const serversService = 'consul';

/** Returns the scope of a read that names a service in DNS or in Consul's API. */
export function scopeOfService(shownName: string, datacenter?: string): ServiceScope {
  const name = nativeName(shownName);
  const standIn = name === serversService ? membersService : undefined;
  return { of: 'service', name, distinctName: distinctName(shownName), datacenter, standIn };
}
