import { readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { endianness } from 'node:os';

/** Docker and Podman give their bridges these names. Another bridge, such as `br0`, can lead to other machines. */
const engineBridge = /^(docker0|docker_gwbridge|br-[\da-f]{12}|(cni-)?podman\d+)$/;

/** Returns Linux's table of IPv4 routes, which is empty if it cannot be read. */
export function systemRoutes(): string {
  try {
    return readFileSync('/proc/net/route', 'utf8');
  } catch {
    return '';
  }
}

/**
 * Whether a response to the address goes directly to a bridge of a container engine. Linux accepts packets for a
 * bridge's address on every interface, so only the route back tells a container from another machine.
 */
export function isOnEngineBridge(address: string, table: string): boolean {
  if (!isIPv4(address)) return false;
  const bits = Buffer.from(address.split('.').map(Number))[`readUInt32${endianness()}`]();
  const routes = table.split('\n').map((line) => {
    const [device = '', network, gateway, , , , metric, mask] = line.split(/\s+/);
    const isBridge = engineBridge.test(device) && Number(gateway) === 0;
    return { isBridge, network: Number(`0x${network}`), mask: Number(`0x${mask}`), metric: Number(metric) };
  });
  const [best] = routes
    .filter(({ network, mask }) => (bits & mask) >>> 0 === network)
    .sort((one, other) => other.mask - one.mask || one.metric - other.metric);
  return best?.isBridge ?? false;
}
