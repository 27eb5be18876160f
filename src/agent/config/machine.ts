import { readFile } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';

/** What the defaults and the address templates need to know about the machine. */
export interface Machine {
  readonly hostname: string;
  /** The addresses of the interface with the default route come first. */
  readonly addresses: readonly { readonly interface: string; readonly address: string }[];
}

/** How a running agent finds its address again. The function returns `null` while a template matches no address. */
export type AddressRule = 'detected' | ((machine: Machine) => string | null);

export async function thisMachine(): Promise<Machine> {
  const routes = await readFile('/proc/net/route', 'utf8').catch(() => '');
  const byDefault = /^(\S+)\t00000000\t/m.exec(routes)?.[1];
  const addresses = Object.entries(networkInterfaces())
    .flatMap(([name, all = []]) => all.map(({ address }) => ({ interface: name, address })))
    .sort((a, b) => Number(b.interface === byDefault) - Number(a.interface === byDefault));
  return { hostname: hostname(), addresses };
}
