import { andThen } from '../../../shared/base/eventually.ts';
import { dnsQueryPath, environmentHeader } from '../../../shared/listeners/agent-protocol.ts';
import { encodeResponse, readQuery } from '../../../shared/listeners/dns-packets.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { ApiOptions, CompatOptions } from '../api-options.ts';
import { queryOf } from '../http/requests.ts';
import type { ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';
import { type DnsCluster, respond } from './responder.ts';

export function dnsClusterOf(compat: CompatOptions, memberAddresses = (): readonly string[] => []): DnsCluster {
  return {
    datacenter: compat.datacenter,
    hasRegion: (name) => compat.service.region(name) !== undefined,
    memberAddresses,
  };
}

/**
 * Serves DNS on the REST port, for host agents. They get TLS and tokens in this way, and need neither a second address
 * nor a member with `--dns-port`. A query needs the same right as a read of the catalog.
 */
export function dnsRoutes({ compat, memberAddresses }: ApiOptions): ServedRoute[] {
  if (!compat) return [];
  const cluster = dnsClusterOf(compat, memberAddresses);
  const path = dnsQueryPath.slice('/v1'.length);
  return [
    {
      endpoint: { method: 'GET', path, prefixes: ['/v1'], operation: operations.listing, query: ['dns', 'passing'] },
      handle(request, reply) {
        const { dns, passing } = queryOf(request);
        const query = typeof dns === 'string' ? readQuery(Buffer.from(dns, 'base64url'), true) : null;
        if (!query) {
          const message = 'The parameter "dns" must be one DNS query in Base64url, as RFC 8484 describes.';
          throw new RegistryError('invalid_parameter', message, { field: 'dns' });
        }
        const onlyPassing = passing === 'true';
        if (passing !== undefined && !onlyPassing) {
          const message = 'The parameter "passing" must be "true", or be left out.';
          throw new RegistryError('invalid_parameter', message, { field: 'passing' });
        }
        return andThen(respond(query, request.call, cluster, onlyPassing), (response) => {
          // The records name no environment, but an agent must know that they are production's after a loss of data.
          if (response.hidesOthers) reply.header(environmentHeader, 'production');
          reply.header('cache-control', 'no-store').type('application/dns-message');
          reply.send(encodeResponse(query, response));
        });
      },
    },
  ];
}
