/** Makes the addresses and ports of a service of Consul follow the interfaces of its instance (see `updated-service.ts`). */

import { withoutBrackets } from '../../base/text/brackets.ts';
import { type ConsulService, isCheckOfNode } from '../../replicated/consul/compat.ts';
import { noAddressKey } from '../../replicated/consul/meta.ts';
import { type Endpoint, endpointOf, endpointsOf, mainInterfaceKey } from '../../replicated/endpoints.ts';
import type { Registration } from '../../replicated/records.ts';
import { interfacesOf, type NamedPort, namedPortsOf } from './native-fields.ts';

type Interfaces = Registration['interfaces'];

type TaggedAddresses = Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;

interface UpdatedAddress {
  /** The service with its current `Address`, `Port`, `Ports` and `TaggedAddresses`. */
  readonly service: ConsulService;
  /** The entries of `Meta` that follow from the changed address. */
  readonly meta?: ConsulService['meta'] | undefined;
}

export function updatedAddress(service: ConsulService, registration: Registration): UpdatedAddress {
  const { interfaces, metadata, checks = [] } = registration;
  const ownChecks = checks.filter((_, position) => !isCheckOfNode(registration, position));
  const { interfaces: registered, mainType } = interfacesOf(service, ownChecks);
  // Only an update chooses the main interface. In a registration, `Address` and `Port` win over this key of `Meta`.
  const chosen = metadata[mainInterfaceKey];
  const isChosen =
    chosen !== service.meta[mainInterfaceKey] && typeof chosen === 'string' && Object.hasOwn(interfaces, chosen);
  const type = isChosen ? chosen : mainType;
  if (interfaces[type] === registered[mainType]) {
    const isSame = Object.keys(registered).every((each) => interfaces[each] === registered[each]);
    return { service: isSame ? service : withPorts(service, registered, interfaces) };
  }
  const [main] = endpointsOf(interfaces, { [mainInterfaceKey]: type }, 1);
  const endpoint = main ?? withoutPort(interfaces[type]);
  if (!endpoint) return { service, meta: { [noAddressKey]: 'true' } };
  const meta = 'secure' in service.meta && main ? { secure: String(main.isSecure) } : undefined;
  return { service: withPorts(movedTo(service, endpoint), registered, interfaces), meta };
}

/** A service of Consul can have the port 0, which `endpointOf` does not accept. */
function withoutPort(address = ''): Endpoint | undefined {
  const host = address.endsWith(':0') ? endpointOf(address.replace(/0$/, '1'))?.host : undefined;
  return host === undefined ? undefined : { host, port: 0 };
}

function isSameHost(address: string, host: string): boolean {
  return withoutBrackets(address.toLowerCase()) === host;
}

function ipVersionOf(host: string): '4' | '6' | undefined {
  if (host.includes(':')) return '6';
  return /^[\d.]+$/.test(host) ? '4' : undefined;
}

function movedTo(service: ConsulService, { host, port }: Endpoint): ConsulService {
  const isMoved = !isSameHost(service.address, host);
  const address = isMoved ? host : service.address;
  const { TaggedAddresses = {}, ...others } = service.others;
  const tagged = Object.entries(TaggedAddresses as TaggedAddresses).flatMap(([tag, { Address, Port }]) => {
    // Any other address still leads to the old host, and a tag such as `lan_ipv4` fits only one IP version.
    const version = /_ipv([46])$/.exec(tag)?.[1];
    if (isMoved && (Address !== service.address || (version && version !== ipVersionOf(host)))) return [];
    return [[tag, { Address: isMoved ? host : Address, Port: Port === service.port ? port : Port }] as const];
  });
  return {
    ...service,
    address,
    port,
    others: { ...others, ...(tagged.length > 0 && { TaggedAddresses: Object.fromEntries(tagged) }) },
    ...(isMoved && service.external && { external: { meta: service.external.meta } }),
  };
}

/** A named port belongs to the address of the service, so it is omitted if its interface is gone or has another host. */
function withPorts(service: ConsulService, registered: Interfaces, interfaces: Interfaces): ConsulService {
  const ports = namedPortsOf(service).flatMap((named): NamedPort | [] => {
    if (!Object.hasOwn(registered, named.Name)) return named;
    const endpoint = Object.hasOwn(interfaces, named.Name) ? endpointOf(interfaces[named.Name] ?? '') : null;
    if (!endpoint || !isSameHost(service.address, endpoint.host)) return [];
    return { ...named, Port: endpoint.port, Default: named.Default === true && endpoint.port === service.port };
  });
  const { Ports: _registered, ...others } = service.others;
  return { ...service, others: { ...others, ...(ports.length > 0 && { Ports: ports }) } };
}
