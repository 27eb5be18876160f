import { randomInt } from 'node:crypto';
import { isIP } from 'node:net';
import { type Address, formatAddress, isAddress, parseAddress } from '../../../consensus/transport/address.ts';
import { addressesOf } from '../../../shared/base/own-address.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';

/** The `server_uri` of a bootstrap file, and what the user should know about it. */
export interface ServerUri {
  readonly uri: string;
  /** The further entries of `xds_servers`. Newer clients try them in turn if `uri` fails before they have their endpoints. */
  readonly fallbacks?: readonly string[];
  readonly hints: readonly string[];
}

/** Returns the IP addresses of a host name, or none if the name is unknown. */
type Resolve = (host: string) => Promise<readonly string[]>;

const useOneName = 'give --server NAME:PORT with a DNS name for all members';

/**
 * Returns one target that covers as many members as possible. Several `xds_servers` cannot replace such a target,
 * because no client moves to another entry once it has its endpoints.
 * @throws CommandError if no member has an address that a client can use
 */
export async function buildServerUri(
  { node, members }: Pick<ClusterStatus, 'node' | 'members'>,
  hasTls: boolean,
  resolve: Resolve = addressesOf,
): Promise<ServerUri> {
  const known = members.filter(({ grpc_address }) => isAddress(grpc_address));
  const hints = members
    .filter((member) => !known.includes(member))
    .map(({ id }) => `${id} is omitted, because its address is unknown. Run this command again when ${id} is up.`);
  const advertised = [...new Set(known.map(({ grpc_address }) => grpc_address))];
  const [first] = advertised;
  if (first === undefined) throw new CommandError('no member has a gRPC address', exitCodes.failure, useOneName);
  if (advertised.length === 1) return { uri: first, hints };
  if (hasTls) {
    const uri = known.find(({ id }) => id === node)?.grpc_address ?? first;
    const why = `With TLS, a client can check only one name, so the file names only the member at ${uri}.`;
    return { uri, hints: [`${why} For failover, ${useOneName} that is in their --allowed-hosts, or use --gateway.`] };
  }
  const list = await addressList(advertised.map(parseAddress), resolve);
  return { ...list, hints: [...hints, ...list.hints] };
}

/** A list has only IP addresses, and all of them must be of the same family. */
async function addressList(advertised: readonly Address[], resolve: Resolve): Promise<ServerUri> {
  const members = await Promise.all(
    advertised.map(async (address) => ({ address, ips: await ipsOf(address.host, resolve) })),
  );
  const countWith = (family: number) => members.filter(({ ips }) => ips.some((ip) => isIP(ip) === family)).length;
  const family = countWith(6) > countWith(4) ? 6 : 4;
  const listed = new Set<string>();
  const hints: string[] = [];
  const resolved: string[] = [];
  for (const { address, ips } of members) {
    const host = ips.find((ip) => isIP(ip) === family);
    if (host === undefined) {
      hints.push(`${formatAddress(address)} is omitted, because this machine finds no IPv${family} address for it.`);
      continue;
    }
    listed.add(formatAddress({ host, port: address.port }));
    if (host !== address.host && address.host !== 'localhost') resolved.push(address.host);
  }
  if (listed.size === 0) {
    const names = advertised.map(({ host }) => host).join(', ');
    throw new CommandError(`this machine cannot resolve the members' names: ${names}`, exitCodes.failure, useOneName);
  }
  if (resolved.length > 0) {
    hints.push(`The file has the current IP addresses of ${resolved.join(', ')}. If they can change, ${useOneName}.`);
  }
  hints.push(
    `With this file, gRPC for Java and for Go stay with one member, and miss changes while that member is down. For failover, copy the resolver from examples/xds-java or examples/xds-go, or ${useOneName}, or use --gateway.`,
  );
  // A client uses the first address that works, so a random order spreads the clients over the members.
  const fallbacks = shuffled(listed);
  return { uri: `ipv${family}:${fallbacks.join(',')}`, fallbacks, hints };
}

function shuffled(addresses: Iterable<string>): string[] {
  const result: string[] = [];
  for (const address of addresses) result.splice(randomInt(result.length + 1), 0, address);
  return result;
}

async function ipsOf(host: string, resolve: Resolve): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  return host === 'localhost' ? ['127.0.0.1'] : resolve(host);
}
