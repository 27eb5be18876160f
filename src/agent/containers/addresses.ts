/** Finds the address and the port at which callers reach a port of a container. */

import { isIP } from 'node:net';
import { isLoopback } from '../../shared/base/loopback.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import type { Endpoint } from '../../shared/replicated/endpoints.ts';
import type { ContainerNetwork, Engine, InspectedContainer } from './engine.ts';
import { labelOf } from './labels.ts';
import { type Label, wrongLabel } from './wishes.ts';

export type Networked = Pick<InspectedContainer, 'Config' | 'HostConfig' | 'NetworkSettings'>;

export interface ContainerAddress {
  /** It is `null` if other machines cannot reach the port. The empty host stands for the address of the node. */
  readonly endpoint: Endpoint | null;
  /** The rule that has decided, in words. */
  readonly rule: string;
  /** The port is published for other machines, but only for an IP version that the address does not have. */
  readonly lacksIpVersion?: boolean;
}

export interface PublishedPort {
  /** The number of the port inside the container. */
  readonly inside: number;
  readonly published: Endpoint;
  /** The port at the container's own address, to which the agent may have no route. */
  readonly direct: Endpoint | null;
  /** Only the image's `EXPOSE` names the port, so it gets no traffic until a test has reached it. */
  readonly isGuess?: boolean;
}

export const composeProjectLabel = 'com.docker.compose.project';

const protocols = ['tcp', 'udp', 'sctp'];

const anyAddresses = ['', '0.0.0.0', '::'];

/** Inspects a container. Docker shows the ports and addresses of a shared network only in the container that owns it. */
export async function inspectWithNetwork(
  engine: Engine,
  id: string,
  signal: AbortSignal,
): Promise<InspectedContainer | null> {
  const container = await engine.inspect(id, signal);
  const ownerId = container?.State.Running && networkOwnerOf(container);
  if (!container || !ownerId || Object.keys(container.NetworkSettings?.Ports ?? {}).length > 0) return container;
  const owner = await engine.inspect(ownerId, signal);
  if (!owner) return container;
  if (hasHostNetwork(owner)) return { ...container, HostConfig: { ...container.HostConfig, NetworkMode: 'host' } };
  return { ...container, NetworkSettings: owner.NetworkSettings ?? null };
}

function networkOwnerOf({ HostConfig }: Networked): string | undefined {
  return /^container:(.+)$/.exec(HostConfig?.NetworkMode ?? '')?.[1];
}

/** Returns the ports inside the container among which a service without a labelled port chooses. */
export function offeredPorts(container: Networked): number[] {
  // The ports of a shared network include those of the container's neighbours.
  const ofNetwork = networkOwnerOf(container) ? null : container.NetworkSettings?.Ports;
  const keys = Object.keys({ ...container.Config?.ExposedPorts, ...ofNetwork });
  const all = [...new Set(keys.map((key) => Number.parseInt(key, 10)))]
    .filter((port) => port > 0)
    .sort((a, b) => a - b);
  if (labelOf(container, 'network') || hasHostNetwork(container)) return all;
  const published = all.filter((port) => bindingsOf(container, port).length > 0);
  const reachable = published.filter((port) => bindingsOf(container, port).some(({ host }) => !isLoopback(host)));
  if (reachable.length > 0) return reachable;
  const rest = published.length > 0 ? published : all;
  // Nobody has to choose among ports that give no address.
  return rest.length === 1 || labelOf(container, 'address') ? rest : [];
}

/** @param port the port inside the container, or 0 for a service without a port */
export function placeOfPort(container: Networked, port: number, nodeAddress: string): ContainerAddress {
  const own = ownPlaceOf(container, port, nodeAddress);
  const label = labelOf(container, 'address');
  const host = label && parseHost(label);
  if (own.endpoint && isLoopback(own.endpoint.host) && !(host && isLoopback(host)))
    return { endpoint: null, rule: `port ${port} is published only on loopback` };
  const outside = bindingsOf(container, port).filter((bound) => !isLoopback(bound.host));
  const isOnlyIpv6 =
    own.endpoint?.host === '' && outside.length > 0 && outside.every((bound) => isIP(bound.host) === 6);
  if (isOnlyIpv6 && isIP(host || nodeAddress) === 4)
    return { endpoint: null, rule: `port ${port} is published only for IPv6`, lacksIpVersion: true };
  return host ? { endpoint: { host, port: own.endpoint?.port ?? port }, rule: 'from manifest.address' } : own;
}

/** Returns a sentence on how a port without an address gets one. */
export function addressAdviceOf(container: Networked, port: number, { lacksIpVersion }: ContainerAddress): string {
  if (lacksIpVersion) return 'Publish it for IPv4 too, or set manifest.address to an IPv6 address.';
  const inside = offeredPorts(container).find(
    (each) => each !== port && bindingsOf(container, each).some((bound) => bound.port === port),
  );
  return inside
    ? `The label must name the port inside the container, which is ${inside}.`
    : 'Publish it for other machines in a network that is not internal, or set manifest.network.';
}

/**
 * Returns where the agent probes a port. The label `manifest.address` plays no part, because an image could otherwise
 * make the agent fetch any URL, and publish the response as the output of a check.
 */
export function probeTargetOf(container: Networked, port: number, nodeAddress: string): Endpoint | null {
  const { endpoint } = ownPlaceOf(container, port, nodeAddress);
  if (endpoint) return { ...endpoint, host: endpoint.host || nodeAddress };
  return directEndpointOf(container, port);
}

/** Returns `null` unless callers use a published port, and can use it only with TCP. */
export function publishedTcpPortOf(container: Networked, inside: number, nodeAddress: string): PublishedPort | null {
  if (labelOf(container, 'network') || publishedProtocolsOf(container, inside).join() !== 'tcp') return null;
  const { endpoint } = ownPlaceOf(container, inside, nodeAddress);
  // An agent that runs in a container may have another loopback than the engine.
  if (!endpoint || isLoopback(endpoint.host)) return null;
  const published = { ...endpoint, host: endpoint.host || nodeAddress };
  // An agent in a bridge network has a node address at which no port is published, and this label corrects that.
  if ((labelOf(container, 'address')?.value ?? published.host) !== published.host) return null;
  return { inside, published, direct: directEndpointOf(container, inside) };
}

/** Returns how to test a port that only `EXPOSE` names, or `null` if no test is possible. No proxy stands before it. */
export function guessedPortOf(container: Networked, inside: number, nodeAddress: string): PublishedPort | null {
  const direct = protocolsOf(container, inside).includes('tcp') && probeTargetOf(container, inside, nodeAddress);
  return direct ? { inside, published: direct, direct, isGuess: true } : null;
}

export function publishedProtocolsOf({ NetworkSettings }: Networked, port: number): string[] {
  return protocols.filter((protocol) => NetworkSettings?.Ports?.[`${port}/${protocol}`]?.length);
}

/** Returns the protocols for which a port is published, or else those for which it is exposed. TCP comes first. */
export function protocolsOf(container: Networked, port: number): string[] {
  const published = publishedProtocolsOf(container, port);
  const exposed = { ...container.Config?.ExposedPorts, ...container.NetworkSettings?.Ports };
  return published.length > 0 ? published : protocols.filter((protocol) => `${port}/${protocol}` in exposed);
}

/** Returns the container as if it published this port for only one protocol. */
export function withOneProtocol(container: InspectedContainer, port: number, protocol: string): InspectedContainer {
  const kept = Object.entries(container.NetworkSettings?.Ports ?? {}).filter(
    ([key]) => key === `${port}/${protocol}` || !key.startsWith(`${port}/`),
  );
  return { ...container, NetworkSettings: { ...container.NetworkSettings, Ports: Object.fromEntries(kept) } };
}

function directEndpointOf(container: Networked, port: number): Endpoint | null {
  const host = Object.values(container.NetworkSettings?.Networks ?? {})
    .map(addressIn)
    .find(Boolean);
  return host ? { host, port } : null;
}

function ownPlaceOf(container: Networked, port: number, nodeAddress: string): ContainerAddress {
  const network = labelOf(container, 'network');
  if (network && !(network.value === 'host' && hasHostNetwork(container))) {
    return { endpoint: { host: addressOn(container, network), port }, rule: `in the network ${network.value}` };
  }
  if (port === 0) return { endpoint: null, rule: 'no port is published for other machines' };
  if (hasHostNetwork(container)) return { endpoint: { host: '', port }, rule: "in the host's network" };
  // Docker can choose different ports for IPv4 and IPv6, so the version of the node's address comes first.
  const rank = ({ host }: Endpoint) =>
    isLoopback(host) ? 2 : Number(host.includes(':') !== nodeAddress.includes(':'));
  const [bound] = bindingsOf(container, port).sort((a, b) => rank(a) - rank(b));
  if (!bound) return { endpoint: null, rule: `port ${port} is not published` };
  const host = anyAddresses.includes(bound.host) ? '' : bound.host;
  return { endpoint: { host, port: bound.port }, rule: `port ${port} is published there` };
}

export function hasHostNetwork({ HostConfig }: Networked): boolean {
  return HostConfig?.NetworkMode === 'host';
}

function bindingsOf({ NetworkSettings }: Networked, port: number): Endpoint[] {
  return protocols
    .flatMap((protocol) => NetworkSettings?.Ports?.[`${port}/${protocol}`] ?? [])
    .map(({ HostIp, HostPort }) => ({ host: HostIp ?? '', port: Number(HostPort) }))
    .filter((bound) => bound.port > 0);
}

/** Compose puts the project's name before the name that a network has in the file. The label may have either name. */
function addressOn({ Config, NetworkSettings }: Networked, { key, value }: Label): string {
  const networks = new Map(Object.entries(NetworkSettings?.Networks ?? {}));
  const address = addressIn(networks.get(value) ?? networks.get(`${Config?.Labels?.[composeProjectLabel]}_${value}`));
  if (address) return address;
  const usable = [...networks].flatMap(([name, network]) => (addressIn(network) ? name : []));
  const fix =
    usable.length > 0 ? `Use ${formatList(usable, { word: 'or' })}.` : 'Remove the label, and publish a port.';
  throw wrongLabel(key, `names no network in which the container has an address. ${fix}`);
}

function addressIn(network: ContainerNetwork | null | undefined): string | undefined {
  return network?.IPAddress || network?.GlobalIPv6Address;
}

function parseHost({ key, value }: Label): string {
  if (!anyAddresses.includes(value) && (isIP(value) !== 0 || /^\w[\w.-]{0,252}$/.test(value))) return value;
  throw wrongLabel(key, 'must be the IP address or the host name that callers use, without a port.');
}
