/**
 * Chooses and judges the address at which other machines reach this machine. The modules of Node.js are loaded on
 * demand, because the client also runs in browsers.
 */

import { isLoopback } from './loopback.ts';
import { shortenIpv6 } from './short-ipv6.ts';
import { withoutBrackets } from './text/brackets.ts';

export interface InterfaceAddress {
  readonly interface: string;
  readonly address: string;
}

/** Why other machines cannot rely on a host. `text` names the cause, and the caller adds the fix. */
export interface HostProblem {
  readonly kind: 'unresolved' | 'loopback' | 'temporary' | 'bridge';
  readonly text: string;
}

/** The flags of an IPv6 address in Linux. An unusable address is a duplicate, deprecated or still being tested. */
const [temporaryFlag, unusableFlags] = [0x01, 0x08 | 0x20 | 0x40];

/** Whether an engine for containers or virtual machines has named this interface. A bridge such as `br0` is a real network. */
export function isLocalBridge(name: string): boolean {
  return /^((docker|podman|cni|cni-podman|nerdctl|virbr|lxcbr|lxdbr|incusbr)\d+|docker_gwbridge|br-[\da-f]{12})$/.test(
    name,
  );
}

export function interfaceAddresses(): InterfaceAddress[] {
  const interfaces = Object.entries(process.getBuiltinModule('node:os').networkInterfaces());
  return interfaces.flatMap(([name, all = []]) => all.map(({ address }) => ({ interface: name, address })));
}

function bridgeOf(address: string, assigned?: readonly InterfaceAddress[]): string | undefined {
  try {
    return (assigned ?? interfaceAddresses()).find((each) => each.address === address && isLocalBridge(each.interface))
      ?.interface;
  } catch {
    // A sandbox can forbid listing the interfaces.
    return undefined;
  }
}

/** Chooses among the results of `sourcesTowards`. A local bridge counts only if no other network leads to a member. */
export function bestSource(sources: readonly string[], assigned?: readonly InterfaceAddress[]): string | undefined {
  const outward = sources.filter((address) => !isLoopback(address));
  return outward.find((address) => !bridgeOf(address, assigned)) ?? outward[0];
}

/**
 * Returns the stable addresses from which this machine reaches a member, with IPv4 first. Connecting a UDP socket
 * chooses a route and sends nothing, so this also works while the member is down.
 * @param member a URL, or HOST:PORT
 * @param family the IP version, or 0 for both
 */
export async function sourcesTowards(member: string, family: 0 | 4 | 6 = 0): Promise<string[]> {
  const { hostname, port } = new URL(member.includes('://') ? member : `http://${member}`);
  const targets = (await addressesOf(hostname, family)).sort(
    (a, b) => Number(a.includes(':')) - Number(b.includes(':')),
  );
  const sources = await Promise.all(targets.map((target) => sourceOfRoute(target, Number(port) || 80)));
  return sources.flat().map((source) => stableAddress(source));
}

/** Resolves a host in the order in which a listener would. The list is empty if the name does not resolve. */
export async function addressesOf(host: string, family: 0 | 4 | 6 = 0): Promise<string[]> {
  const { lookup } = process.getBuiltinModule('node:dns/promises');
  const found = await lookup(withoutBrackets(host), { all: true, family }).catch(() => []);
  return found.filter((each) => family === 0 || each.family === family).map(({ address }) => address);
}

function sourceOfRoute(target: string, port: number): Promise<string[]> {
  const socket = process.getBuiltinModule('node:dgram').createSocket(target.includes(':') ? 'udp6' : 'udp4');
  return new Promise<string[]>((resolve) => {
    socket.on('error', () => resolve([])).on('connect', () => resolve([socket.address().address]));
    // Without `exclusive`, the workers of `node:cluster` would share one socket.
    socket.bind({ exclusive: true }, () => socket.connect(port, target));
  }).finally(() => socket.close());
}

/** Only Linux tells which addresses are temporary. */
function ipv6Table(): string {
  try {
    return process.getBuiltinModule('node:fs').readFileSync('/proc/net/if_inet6', 'utf8');
  } catch {
    return '';
  }
}

function globalAddressesIn(table: string): (InterfaceAddress & { network: string; flags: number })[] {
  return [...table.matchAll(/^([\da-f]{32}) \S+ \S+ 00 (\S+) +(\S+)$/gm)].map(
    ([, hex = '', flags = '', name = '']) => ({
      interface: name,
      address: shortenIpv6(hex.match(/.{4}/g)?.join(':') ?? ''),
      network: hex.slice(0, 16),
      flags: Number.parseInt(flags, 16),
    }),
  );
}

/** Replaces a temporary IPv6 address with the stable address in the same network, if the interface has one. */
export function stableAddress(address: string, table: () => string = ipv6Table): string {
  const all = address.includes(':') ? globalAddressesIn(table()) : [];
  const temporary = all.find((each) => each.address === address && each.flags & temporaryFlag);
  const siblings = all.filter((each) => each.interface === temporary?.interface && each.network === temporary.network);
  return siblings.find(({ flags }) => !(flags & (temporaryFlag | unusableFlags)))?.address ?? address;
}

const thisMachine = { addressesOf, ipv6Table, bridgeOf };

/** Judges a host on which a member listens. `localhost` and `127.0.0.1` pass, because they say what they are. */
export async function hostProblem(host: string, machine = thisMachine): Promise<HostProblem | null> {
  if (isLoopback(host)) return null;
  const [address] = await machine.addressesOf(host);
  if (!address) return { kind: 'unresolved', text: `the name ${host} does not resolve on this machine` };
  if (isLoopback(address)) {
    return {
      kind: 'loopback',
      text: `${host} resolves to the loopback address ${address} here, which no other machine can reach`,
    };
  }
  if (globalAddressesIn(machine.ipv6Table()).some((each) => each.address === address && each.flags & temporaryFlag)) {
    return { kind: 'temporary', text: `${address} is a temporary IPv6 address, which this machine will lose` };
  }
  const bridge = machine.bridgeOf(address);
  if (!bridge) return null;
  return {
    kind: 'bridge',
    text: `${address} belongs to the local bridge ${bridge}, which other machines usually cannot reach`,
  };
}

/** Returns whether a server accepts connections at this address. */
export function accepts(host: string, port: number): Promise<boolean> {
  const socket = process.getBuiltinModule('node:net').connect({ host, port, timeout: 1_000 });
  return new Promise<boolean>((resolve) => {
    for (const event of ['connect', 'error', 'timeout']) socket.on(event, () => resolve(event === 'connect'));
  }).finally(() => socket.destroy());
}
