import { readFileSync } from 'node:fs';
import { isIPv4, isIPv6 } from 'node:net';
import { endianness } from 'node:os';
import { shortenIpv6 } from '../../shared/base/short-ipv6.ts';

/** Docker and Podman give their bridges these names. Another bridge, such as `br0`, can lead to other machines. */
const engineBridge = /^(docker0|docker_gwbridge|br-[\da-f]{12}|(cni-)?podman\d+)$/;

interface Route {
  readonly device: string;
  readonly hasGateway: boolean;
  /** A route with a higher value has a narrower network. */
  readonly narrowness: number;
  readonly metric: number;
}

/** Returns Linux's table of routes for the IP version of the address. It is empty if it cannot be read. */
export function systemRoutes(address = '0.0.0.0'): string {
  try {
    return readFileSync(isIPv6(address) ? '/proc/net/ipv6_route' : '/proc/net/route', 'utf8');
  } catch {
    return '';
  }
}

/** Returns whether a response to the address goes directly to a bridge of a container engine. */
export function isOnEngineBridge(address: string, table: string): boolean {
  return engineBridge.test(directInterfaceTo(address, table));
}

/**
 * Returns the interface on which a response reaches the address without a gateway, or an empty text. Linux accepts packets
 * for a bridge's address on every interface, so only the route back tells a container from another machine.
 */
export function directInterfaceTo(address: string, table: string): string {
  const rows = table.split('\n').map((line) => line.split(/\s+/));
  const routes = isIPv4(address) ? ipv4RoutesTo(address, rows) : isIPv6(address) ? ipv6RoutesTo(address, rows) : [];
  const [best] = routes.sort((one, other) => other.narrowness - one.narrowness || one.metric - other.metric);
  return best && !best.hasGateway ? best.device : '';
}

function ipv4RoutesTo(address: string, rows: readonly string[][]): Route[] {
  const bits = Buffer.from(address.split('.').map(Number))[`readUInt32${endianness()}`]();
  return rows.flatMap(([device = '', network, gateway, , , , metric, hexMask]) => {
    const mask = Number(`0x${hexMask}`);
    if ((bits & mask) >>> 0 !== Number(`0x${network}`)) return [];
    return { device, hasGateway: Number(gateway) !== 0, narrowness: mask, metric: Number(metric) };
  });
}

function ipv6RoutesTo(address: string, rows: readonly string[][]): Route[] {
  const canonical = shortenIpv6(address);
  const [head = '', tail = ''] = canonical.split('::').map((part) => part.replace(/\w+:?/g, fourDigits));
  const bits = BigInt(`0x${head.padEnd(32 - tail.length, '0')}${tail}`);
  return rows.flatMap(([network = '', hexLength, , , gateway = '', metric, , , , device = '']) => {
    if (!/^[\da-f]{32}$/.test(network)) return [];
    const length = Number(`0x${hexLength}`);
    if ((bits ^ BigInt(`0x${network}`)) >> BigInt(128 - length) !== 0n) return [];
    return { device, hasGateway: /[^0]/.test(gateway), narrowness: length, metric: Number(`0x${metric}`) };
  });
}

function fourDigits(group: string): string {
  return group.replace(':', '').padStart(4, '0');
}
