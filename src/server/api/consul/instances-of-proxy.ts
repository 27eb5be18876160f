/**
 * An instance is stored under the address of a proxy if the member did not know the proxy's client at its registration.
 * Such an instance stays where it is, with its checks and its maintenance, and the requests of its client still reach it.
 */

import { isIPv4 } from 'node:net';
import { parseCheck, parseService } from '../../../shared/consul/definitions.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { consulKey } from '../../../shared/replicated/consul/compat.ts';
import type { CompatOptions } from '../api-options.ts';
import type { Freshness } from '../call-options.ts';
import type { RestRequest, ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';
import { resolveAgent, useAgentOfProxy } from './requests.ts';

/** What a request is about. Without an id, it is about all instances of its agent. */
interface Subject {
  readonly kind?: 'service' | 'check';
  readonly id?: string;
  /** The address that a registration would have if the proxy were its client. */
  readonly address?: string;
}

const addressesView: ListingView<readonly string[]> = {
  key: 'addresses of instances',
  *make(instances) {
    yield;
    return instances.map(({ registration }) => registration.compat?.consul.address ?? '');
  },
  bytesOf: (addresses) => 64 * addresses.length,
};

export function reachingInstancesOfProxy(route: ServedRoute, options: CompatOptions): ServedRoute {
  const subjectOf = subjectFinderFor(route.endpoint.path);
  if (!subjectOf) return route;
  return {
    ...route,
    handle(request, reply) {
      const { address, machine = address } = request.call.source;
      if (machine === address) return route.handle(request, reply);
      // The server drops the body when `handle` returns, so the route gets it back for its own synchronous part.
      const { body } = request;
      return chooseAgent(request, options, subjectOf(request)).then(() => {
        try {
          return route.handle(Object.assign(request, { body }), reply);
        } finally {
          Object.assign(request, { body: undefined });
        }
      });
    },
  };
}

function subjectFinderFor(path: string): ((request: RestRequest) => Subject) | undefined {
  if (path === '/agent/service/register') {
    return ({ body, call }) => {
      const { id, address } = parseService(body, '', call.source.address);
      return { kind: 'service', id, address };
    };
  }
  if (path === '/agent/check/register') return ({ body }) => ({ kind: 'service', id: parseCheck(body).serviceId });
  if (/^\/(agent\/(services|checks|health\/service\/name\/\*)|session\/create)$/.test(path)) return () => ({});
  const kind = /^\/agent\/(?:health\/)?(service|check)\/.*\*$/.exec(path)?.[1] as Subject['kind'];
  return kind && (({ params }) => ({ kind, id: (params as Readonly<Record<string, string>>)['*'] ?? '' }));
}

async function chooseAgent(request: RestRequest, options: CompatOptions, subject: Subject): Promise<void> {
  const { address: proxy, machine = proxy } = request.call.source;
  const [own, ofProxy] = [resolveAgent(request, options, machine), resolveAgent(request, options, proxy)];
  if (own === ofProxy) return;
  const addressesAt = async (agent: string, freshness?: Freshness) => {
    const scope = { of: 'agent', key: consulKey(agent, subject.kind, subject.id) } as const;
    const { value } = await request.call.run(operations.listing, { scope, view: addressesView }, freshness);
    return value as readonly string[];
  };
  // A registration must not replace another replica. Other requests have no address, so they get the benefit of the doubt.
  const isOfCaller = (stored: string) =>
    stored === machine ||
    (subject.address === undefined ? stored === proxy || !areNeighbours(stored, machine) : stored === subject.address);
  // The proxy usually has no instances, and then a request needs no further round trip to the leader.
  if (!(await addressesAt(ofProxy, { consistency: 'stale' })).some(isOfCaller)) return;
  if ((await addressesAt(own)).length === 0) useAgentOfProxy(request);
}

/** The addresses of one machine are usually in different networks, so another address in the same /24 is another replica. */
function areNeighbours(one: string, other: string): boolean {
  return isIPv4(one) && one.replace(/\d+$/, '') === other.replace(/\d+$/, '');
}
