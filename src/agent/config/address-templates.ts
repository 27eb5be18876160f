/** Evaluates the pipelines of go-sockaddr, the library behind Consul's address templates. */

import { isIP } from 'node:net';
import { inNetworks, isNetwork } from '../../shared/base/networks.ts';
import { isLinkLocal, isLoopbackAddress, isPrivate, usableAddresses } from './address-kinds.ts';
import type { Machine, MachineAddress } from './machine.ts';

type Addresses = readonly MachineAddress[];
type Table<T> = Readonly<Record<string, T>>;
type AddressTest = (address: string) => boolean;

/** The message continues a sentence that begins with the name of the setting. */
export class TemplateError extends Error {}

/** Replaces each `{{ … }}` in the text by its result. @throws TemplateError */
export function evaluateTemplates(text: string, machine: Machine): string {
  const result = text.replace(/\{\{-?(.*?)-?\}\}/gs, (_, pipeline: string) => evaluate(pipeline, machine));
  return result === text || result.trim() ? result : missing('an address that matches its template', machine);
}

function evaluate(pipeline: string, machine: Machine): string {
  const [[source = '', ...args] = [], ...calls] = callsIn(pipeline);
  let value = lookUp(sourcesOf(machine), source)(...args);
  for (const [name = '', ...args] of calls) {
    if (typeof value === 'string') throw invalid(`"${name}" needs a list of interfaces before it`);
    const step = lookUp(stepsOn(value, machine), name);
    if (step.length !== args.length) throw invalid(`the number of arguments of "${name}" must be ${step.length}`);
    value = step(...args);
  }
  if (typeof value === 'string') return value;
  throw invalid('it must end with attr "address" or join "address" " "');
}

function callsIn(pipeline: string): readonly (readonly string[])[] {
  const calls: string[][] = [[]];
  for (const [word, quoted, raw] of pipeline.matchAll(/"((?:[^"\\]|\\.)*)"|`([^`]*)`|\||[^\s|]+/g)) {
    if (word === '|') calls.push([]);
    else calls.at(-1)?.push(quoted?.replace(/\\(["\\])/g, '$1') ?? raw ?? word);
  }
  return calls;
}

function sourcesOf(machine: Machine): Table<(...args: string[]) => Addresses | string> {
  const withIdle = { ...machine, addresses: [...machine.addresses, ...(machine.idle ?? [])] };
  const last = withIdle.addresses.length;
  const all = withIdle.addresses.toSorted((a, b) => (a.position ?? last) - (b.position ?? last));
  const forwardable = all.filter(({ address }) => isForwardable(address));
  const best = sorted(forwardable, 'default,type,size', machine);
  const privates = best.filter(({ address }) => isPrivate(address));
  const publics = best.filter(({ address }) => !isPrivate(address));
  const textOf = (list: Addresses) => list.map(({ address }) => address).join(' ');
  return {
    GetAllInterfaces: () => all,
    GetDefaultInterfaces: () => all.filter((each) => each.interface === machine.byDefault),
    GetPrivateInterfaces: () => privates,
    GetPublicInterfaces: () => publics,
    GetPrivateIP: () => usableAddresses(machine).find(isPrivate) ?? missing('a private address', machine),
    GetPrivateIPs: () => textOf(sorted(privates, 'type,size', machine)),
    GetPublicIP: () => textOf(publics.slice(0, 1)),
    GetPublicIPs: () => textOf(sorted(publics, 'type,size', machine)),
    GetInterfaceIP: (wanted) =>
      usableAddresses(withIdle, (name) => name === wanted)[0] ??
      usableAddresses(withIdle, parseMatcher(wanted))[0] ??
      missing(`the address of the interface "${wanted}"`, machine),
    GetInterfaceIPs: (wanted) => textOf(sorted(all.filter(selectorOf('name', wanted)), 'type,size', machine)),
  };
}

function stepsOn(list: Addresses, machine: Machine): Table<(...args: string[]) => Addresses | string> {
  const valuesOf = (attribute: string) => {
    const field = lookUp({ address: 'address', name: 'interface' } as const, attribute.toLowerCase());
    return list.map((each) => each[field]);
  };
  return {
    include: (by, wanted) => list.filter(selectorOf(by, wanted)),
    exclude: (by, wanted) => {
      const isSelected = selectorOf(by, wanted);
      return list.filter((each) => !isSelected(each));
    },
    sort: (keys) => sorted(list, keys, machine),
    unique: (attribute) => {
      const values = valuesOf(attribute);
      return list.filter((_, at) => values[at] !== values[at - 1]);
    },
    limit: (count) => list.slice(0, parseInteger(count)),
    offset: (count) => list.slice(parseInteger(count)),
    attr: (attribute) => valuesOf(attribute)[0] ?? '',
    join: (attribute, separator) => valuesOf(attribute).join(separator),
  };
}

const isForwardable: AddressTest = (address) => !isLoopbackAddress(address) && !isLinkLocal(address);

const types: Table<AddressTest> = {
  ip: () => true,
  ipv4: (address) => isIP(address) === 4,
  ipv6: (address) => isIP(address) === 6,
};

const flags: Table<AddressTest> = {
  // `Machine` lists no interface that is down.
  up: () => true,
  loopback: isLoopbackAddress,
  forwardable: isForwardable,
  'global unicast': isForwardable,
  'link-local unicast': isLinkLocal,
};

const rfcs: Table<AddressTest> = {
  1918: inNetworks(['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16']),
  4193: inNetworks(['fc00::/7']),
  6598: inNetworks(['100.64.0.0/10']),
  6890: (address) => isPrivate(address) || !isForwardable(address),
};

function selectorOf(by: string, wanted: string): (each: MachineAddress) => boolean {
  const choices = wanted.toLowerCase().split('|');
  const anyOf = (table: Table<AddressTest>) => (each: MachineAddress) =>
    choices.map((choice) => lookUp(table, choice)).some((test) => test(each.address));
  const selectors: Table<(each: MachineAddress) => boolean> = {
    name: (each) => parseMatcher(wanted)(each.interface),
    address: (each) => parseMatcher(wanted)(each.address),
    network: (each) => choices.some((network) => isWithin(each, network)),
    size: (each) => choices.some((bits) => parseInteger(bits) === each.prefixBits),
    type: anyOf(types),
    flag: anyOf(flags),
    flags: anyOf(flags),
    rfc: anyOf(rfcs),
  };
  return lookUp(selectors, by.toLowerCase());
}

/** The network must contain the whole subnet of the address, as in Consul. */
function isWithin({ address, prefixBits = 128 }: MachineAddress, network: string): boolean {
  if (!isNetwork(network)) throw invalid(`"${network}" is no network such as "10.0.0.0/8"`);
  return inNetworks([network])(address) && prefixBits >= Number(network.split('/')[1] ?? 0);
}

function sorted(list: Addresses, keys: string, machine: Machine): Addresses {
  const ranks: Table<(each: MachineAddress) => number | string> = {
    default: (each) => Number(each.interface !== machine.byDefault),
    name: (each) => each.interface,
    type: (each) => isIP(each.address),
    size: (each) => each.prefixBits ?? 128,
    private: (each) => Number(!isPrivate(each.address)),
    address: ({ address }) => isIP(address) + address.replace(/\w+/g, (part) => part.padStart(4, '0')),
  };
  return keys.split(',').reduceRight((before: Addresses, key) => {
    const rank = lookUp(ranks, key.trim().toLowerCase().replace(/^[+-]/, ''));
    const sign = key.trim().startsWith('-') ? -1 : 1;
    return before.toSorted((a, b) => sign * (Number(rank(a) > rank(b)) - Number(rank(a) < rank(b))));
  }, list);
}

function parseMatcher(pattern: string | undefined): (text: string) => boolean {
  if (!pattern) throw invalid('a name such as "eth0" is missing');
  try {
    const expression = new RegExp(pattern);
    return (text) => expression.test(text);
  } catch {
    throw invalid(`"${pattern}" is no regular expression`);
  }
}

function parseInteger(text: string): number {
  if (/^-?\d+$/.test(text)) return Number(text);
  throw invalid(`"${text}" is no whole number`);
}

function lookUp<T>(table: Table<T>, name: string): T {
  if (Object.hasOwn(table, name)) return table[name] as T;
  throw new TemplateError(
    `has a template with "${name}", which the agent does not support. Write the address itself, or use one of these: ${Object.keys(table).join(', ')}.`,
  );
}

function invalid(problem: string): TemplateError {
  return new TemplateError(`has an invalid template: ${problem}.`);
}

function missing(what: string, machine: Machine): never {
  const names = [...new Set(machine.addresses.map((each) => each.interface))].join(', ');
  throw new TemplateError(`asks for ${what}, but this machine has none. The interfaces that are up are ${names}.`);
}
