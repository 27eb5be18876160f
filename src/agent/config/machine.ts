import { readFile } from 'node:fs/promises';
import { endianness, hostname, networkInterfaces } from 'node:os';

export interface MachineAddress {
  readonly interface: string;
  readonly address: string;
  /** The length of the subnet's prefix, such as 24. */
  readonly prefixBits?: number;
  /** The place of the interface in the operating system's list. */
  readonly position?: number;
}

/** What the defaults and the address templates need to know about the machine. */
export interface Machine {
  readonly hostname: string;
  /** The addresses of the interface with the default route come first. */
  readonly addresses: readonly MachineAddress[];
  /** The addresses of interfaces without a carrier, such as a bridge before its first container. */
  readonly idle?: Machine['addresses'];
  /** The interface with the default route. It is known only on Linux. */
  readonly byDefault?: string | undefined;
}

/** How a running agent finds its address again. The function returns `null` while a template matches no address. */
export type AddressRule = 'detected' | ((machine: Machine) => string | null);

export async function thisMachine(): Promise<Machine> {
  const routes = await readFile('/proc/net/route', 'utf8').catch(() => '');
  const byDefault = /^(\S+)\t00000000\t/m.exec(routes)?.[1];
  const addresses = Object.entries(networkInterfaces())
    .flatMap(([name, all = []], position) =>
      all.map(({ address, cidr }) => ({
        interface: name,
        address,
        position,
        prefixBits: Number(cidr?.split('/')[1] ?? 128),
      })),
    )
    .sort((a, b) => Number(b.interface === byDefault) - Number(a.interface === byDefault));
  const trie = await readFile('/proc/net/fib_trie', 'utf8').catch(() => '');
  return {
    hostname: hostname(),
    addresses,
    byDefault,
    idle: localAddresses(routes, trie).filter((local) => addresses.every(({ address }) => address !== local.address)),
  };
}

export function hasAddress(wanted: string): boolean {
  return Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === wanted));
}

/**
 * Node.js omits an interface without a carrier. Linux lists its IPv4 address in `fib_trie`, and the narrowest direct
 * route to that address names the interface.
 */
export function localAddresses(routes: string, trie: string): Machine['addresses'] {
  const numberOf = (hex = '') => Buffer.from(hex.padEnd(8, '0'), 'hex')[`readUInt32${endianness()}`]();
  const direct = routes
    .split('\n')
    .map((line) => line.split('\t'))
    .filter((fields) => fields[2] === '00000000')
    .map((fields) => ({ name: fields[0] ?? '', network: numberOf(fields[1]), mask: numberOf(fields[7]) }))
    .sort((a, b) => b.mask - a.mask);
  return [...new Set(trie.match(/[\d.]+(?=\s+\/32 host LOCAL)/g))].flatMap((address) => {
    const number = address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
    const route = direct.find(({ network, mask }) => mask !== 0 && (number & mask) >>> 0 === network);
    return route ? [{ interface: route.name, address }] : [];
  });
}
