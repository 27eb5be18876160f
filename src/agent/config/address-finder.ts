import { isIP } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { isLoopback } from '../../shared/base/loopback.ts';
import { bestSource, sourcesTowards } from '../../shared/base/own-address.ts';
import { guessedAddress } from './addresses.ts';
import { type AddressRule, hasAddress, type Machine, thisMachine } from './machine.ts';

export interface Network {
  has(address: string): boolean;
  machine(): Promise<Machine>;
  /** Returns the addresses from which the machine would connect to the members. */
  sources(): Promise<readonly string[]>;
}

export interface System extends Omit<Network, 'sources'> {
  sourcesFor(url: string): Promise<string[]>;
}

const thisSystem: System = { has: hasAddress, machine: thisMachine, sourcesFor: sourcesTowards };

/** The agent waits at most this long for the name of a member. */
const lookupMs = 1_000;

/** The agent looks once a second, and waits for this many looks before it leaves an interface. */
const flapLooks = 30;

type Assigned = Machine['addresses'][number];

/**
 * Returns a function that finds the current address of the node, or `null`. An address stays for as long as the machine
 * has it, so that a new bridge or VPN moves no service. An address of another interface is only a substitute.
 */
export function addressFinder(rule: AddressRule, network: Network): (saved?: string) => Promise<string | null> {
  /** The address that the node has whenever the machine has it. */
  let home: Assigned | undefined;
  /** The address from before the start, until the machine has it and the routes have confirmed or refuted it. */
  let awaited: string | undefined;
  let latest: string | null = null;
  let missedLooks = 0;
  let isStart = true;

  const choose = (machine: Machine, sources: readonly string[]): string | null => {
    if (rule !== 'detected') return rule(machine);
    const guess = guessedAddress(machine);
    const source = bestSource(sources, machine.addresses);
    if (awaited && sources.length > 0 && [guess, source].includes(awaited)) return awaited;
    if (source) return source;
    // The members run on this machine, or no route leads to them yet.
    return sources.length > 0 ? guess : null;
  };

  const settle = async (): Promise<string | null> => {
    const sources = rule === 'detected' ? await network.sources() : [];
    const machine = await network.machine();
    const chosen = choose(machine, sources);
    if (awaited && network.has(awaited)) {
      if (chosen === null && rule === 'detected') return awaited;
      if (chosen === awaited) home = undefined;
      awaited = undefined;
    }
    // The agent can start while its interface has no carrier.
    if (rule === 'detected') home ??= machine.idle?.find(({ address }) => address === awaited);
    if (home) return network.has(home.address) ? home.address : null;
    if (chosen && !isLoopback(chosen)) home = assignmentOf(chosen, machine);
    return chosen;
  };

  const replace = async (lost: Assigned): Promise<string | null> => {
    const [sources, machine] = [await network.sources(), await network.machine()];
    const addresses = machine.addresses.filter((each) => isSameLink(each, lost));
    const successor = assignmentOf(choose({ ...machine, addresses }, sources), machine);
    if (successor && isSameLink(successor, lost)) {
      home = successor;
      missedLooks = 0;
      return successor.address;
    }
    if (++missedLooks <= flapLooks) return null;
    if (latest && !isLoopback(latest) && network.has(latest)) return latest;
    const other = assignmentOf(choose(machine, sources), machine);
    // A bridge for containers has neither the route to the members nor the default route.
    return other && (sources.includes(other.address) || other.interface === machine.byDefault) ? other.address : null;
  };

  const find = async (): Promise<string | null> => {
    if (home && !network.has(home.address)) return replace(home);
    missedLooks = 0;
    return !home || (awaited && network.has(awaited)) ? settle() : home.address;
  };

  return async (saved) => {
    if (isStart && saved && !isLoopback(saved)) awaited = saved;
    latest = await find().catch(() => latest);
    isStart = false;
    return latest;
  };
}

function assignmentOf(wanted: string | null, { addresses, idle = [] }: Machine): Assigned | undefined {
  return [...addresses, ...idle].find(({ address }) => address === wanted);
}

function isSameLink(one: Assigned, other: Assigned): boolean {
  return one.interface === other.interface && isIP(one.address) === isIP(other.address);
}

/** @param discovered returns the URLs of further members, which count while no route leads to one of `memberUrls` */
export function systemNetwork(
  memberUrls: readonly string[],
  discovered: () => Promise<readonly string[]>,
  system: System = thisSystem,
): Network {
  const lookups = new Map<string, Promise<string[]>>();
  // A slow lookup is kept until a later call takes its result, so that lookups do not pile up.
  const ask = async (url: string): Promise<string[]> => {
    const asking = lookups.get(url) ?? system.sourcesFor(url).catch(() => []);
    lookups.set(url, asking);
    const found = await Promise.race([asking, setTimeout(lookupMs, null, { ref: false })]);
    if (found) lookups.delete(url);
    return found ?? [];
  };
  const askAll = async (urls: readonly string[]): Promise<string[]> => (await Promise.all(urls.map(ask))).flat();
  return {
    has: system.has,
    machine: system.machine,
    sources: async () => {
      const sources = await askAll(memberUrls);
      return sources.length > 0 ? sources : askAll(await discovered());
    },
  };
}
