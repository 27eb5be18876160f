import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { isLoopback } from '../../base/loopback.ts';
import { guessedAddress, isPrivate } from './addresses.ts';
import { type AddressRule, hasAddress, type Machine, thisMachine } from './machine.ts';

export interface Network {
  has(address: string): boolean;
  machine(): Promise<Machine>;
  /** Returns the addresses from which the machine would connect to the members. */
  sources(): Promise<readonly string[]>;
}

/** The start of the agent waits at most this long for the names of the members. */
const lookupMs = 1_000;

/**
 * Returns a function that finds the current address of the node, or `null`. A detected address stays for as long as the
 * machine has it, so that a new bridge or VPN moves no service.
 */
export function addressFinder(rule: AddressRule, network: Network): (saved?: string) => Promise<string | null> {
  let current: string | null = null;
  let isStart = true;
  const find = async (saved?: string): Promise<string | null> => {
    if (current && !isLoopback(current) && network.has(current)) return current;
    const machine = await network.machine();
    if (rule !== 'detected') return rule(machine);
    const [guess, sources] = [guessedAddress(machine), await network.sources()];
    const source = sources.find((address) => !isLoopback(address));
    if (saved && !isLoopback(saved) && [guess, source].includes(saved)) return saved;
    if (source) return isStart && !isPrivate(source) && !isLoopback(guess) ? guess : source;
    // The members run on this machine, or no route leads to them yet.
    return sources.length > 0 ? guess : null;
  };
  return async (saved) => {
    const found = await find(saved).catch(() => current);
    // An address that returns after a moment without a carrier is still the right one.
    current = found ?? current;
    isStart = false;
    return found;
  };
}

export function systemNetwork(memberUrls: readonly string[]): Network {
  const lookups = new Map<string, Promise<string[]>>();
  // A slow lookup is kept until a later call takes its result, so that lookups do not pile up.
  const ask = async (url: string): Promise<string[]> => {
    const asking = lookups.get(url) ?? sourcesFor(url).catch(() => []);
    lookups.set(url, asking);
    const found = await Promise.race([asking, setTimeout(lookupMs, null, { ref: false })]);
    if (found) lookups.delete(url);
    return found ?? [];
  };
  return {
    has: hasAddress,
    machine: thisMachine,
    sources: async () => (await Promise.all(memberUrls.map(ask))).flat(),
  };
}

/** Connecting a UDP socket chooses a route, and sends no packet. */
async function sourcesFor(url: string): Promise<string[]> {
  const { hostname, port } = new URL(url);
  const targets = await lookup(hostname.replace(/^\[|\]$/g, ''), { all: true });
  const sources: string[] = [];
  for (const { address, family } of targets.sort((a, b) => a.family - b.family)) {
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
    socket.connect(Number(port) || 80, address);
    if (await once(socket, 'connect').catch(() => null)) sources.push(socket.address().address);
    socket.close();
  }
  return sources;
}
