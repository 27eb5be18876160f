import { isIPv4 } from 'node:net';
import { plainAddress } from '../base/networks.ts';
import { listedDatacenter } from '../model/regions/listed-regions.ts';
import { isReserved } from '../model/selector/selector.ts';
import { allDatacenters, localDatacenter, nearestDatacenter } from '../replicated/datacenters.ts';
import type { Query } from './dns-packets.ts';

/** What a name asks for (docs/dns.md#names). */
export type Name = ServiceName | (OtherName & InDatacenter);

type OtherName =
  /** The name contains an IP address, and resolves to it. */
  | { readonly kind: 'address'; readonly address: string }
  /** The name of a node that has a host agent. */
  | { readonly kind: 'node'; readonly node: string }
  /** An `empty` name has no records, but longer names end with it. After NXDOMAIN, a resolver would not ask for those (RFC 8020). */
  | { readonly kind: 'zone' | 'empty' | 'unknown' };

interface InDatacenter {
  /** The regions that the name asks for, as in a `ListingScope`. The name exists only if its region does. */
  readonly datacenter?: string | undefined;
}

export interface ServiceName extends InDatacenter {
  readonly kind: 'service';
  readonly service: string;
  /** The labels that select instances, with dots between them. */
  readonly conditions?: string | undefined;
  readonly interface?: string | undefined;
  readonly id?: string | undefined;
  /** Whether only the instances count that Consul's `?passing` returns. No label says so, but a host agent can. */
  readonly onlyPassing?: boolean;
}

export const zones: ReadonlySet<string | undefined> = new Set(['manifest', 'consul']);

const kinds: ReadonlySet<string> = new Set(['service', 'query', 'addr', 'instance', 'node']);

const [empty, unknown] = [{ kind: 'empty' }, { kind: 'unknown' }] as const;

/** Parses the host name of an instance. @returns `null` if the name is outside the zones of this server */
export function parseHost(host: string, datacenter: string): Name | null {
  const labels = host.replace(/\.$/, '').split('.');
  return zones.has(labels.at(-1)) ? parseName(labels.slice(0, -1), datacenter) : null;
}

/** The host name of a copy was written in another region. If it names no region, it means a service of that one. */
export function hostInRegion(host: string, region: string): string {
  const written = host.replace(/\.$/, '').split('.');
  const zone = written.pop();
  if (!zones.has(zone)) return host;
  const labels = [...withoutDcLabel(written)];
  const last = labels.at(-1) ?? '';
  if (last === localDatacenter) labels.pop();
  else if (!isKind(last) && !endsWithPort(labels)) return host;
  return [...labels, region, zone].join('.');
}

/** Returns whether a label says what the labels before it mean. Any other label in front of the zone names a region. */
function isKind(label: string): boolean {
  return kinds.has(label) || label.startsWith('_');
}

/** `REGION.dc` means the same as `REGION`. Directly after a kind, `dc` is itself the name of a region. */
function withoutDcLabel(labels: readonly string[]): readonly string[] {
  const region = labels.at(-2);
  return labels.at(-1) === 'dc' && region !== undefined && !isKind(region) ? labels.slice(0, -1) : labels;
}

/** Returns whether the labels end with `NAME.port`, and not with a region that is named `port`. */
function endsWithPort(labels: readonly string[]): boolean {
  return labels.at(-1) === 'port' && (!isKind(labels.at(-2) ?? '') || labels.at(-3) === 'service');
}

/** @param written the labels in lower case, without the zone */
export function parseName(written: readonly string[], datacenter: string): Name {
  const labels = withoutDcLabel(written);
  const last = labels.at(-1);
  if (last === undefined) return { kind: 'zone' };
  if (last === 'dc' && labels.length === 1) return empty;
  if (endsWithPort(labels)) return parseInner(labels);
  // Another region that is named like a kind, such as `service` or `node`, cannot be selected by its name.
  if (last !== datacenter && isKind(last)) return parseInner(labels);
  // In DNS, `*` is a wildcard, so only `all` stands for all regions.
  if (last === allDatacenters) return unknown;
  const name = parseInner(labels.slice(0, -1));
  return last === datacenter ? name : { ...name, datacenter: listedDatacenter(last, datacenter) };
}

/** @param inner the labels in front of the region and the zone */
function parseInner(inner: readonly string[]): Name {
  const [kind, last, before] = [inner.at(-1), inner.at(-2), inner.slice(0, -2)];
  if (kind === undefined) return empty;
  if (kind === 'port') return atPort(parseInner(before), last);
  // Consul also accepts the names of RFC 2782 without the label "service".
  if (kind.startsWith('_'))
    return inner.length <= 2 || hasOnlyUnderscores(inner) ? serviceIn(kind, inner.slice(0, -1)) : unknown;
  if (!kinds.has(kind)) return unknown;
  if (last === undefined) return empty;
  if (kind === 'service') return serviceIn(last, before);
  if (kind === 'query') return { ...serviceIn(last, before), datacenter: nearestDatacenter };
  if (kind === 'node') return nodeIn([...before, last]);
  if (kind === 'instance') return before.length === 0 ? empty : instanceIn(last, before);
  if (before.length > 0 || !/^([\da-f]{8}|[\da-f]{32})$/.test(last)) return unknown;
  const address = last.length === 8 ? Buffer.from(last, 'hex').join('.') : last.replace(/(.{4})(?=.)/g, '$1:');
  return { kind: 'address', address };
}

/** A named port of Consul is an interface, so a name cannot select both. */
function atPort(name: Name, port: string | undefined): Name {
  if (name.kind === 'service' && name.interface === undefined) return { ...name, interface: port };
  return name.kind === 'empty' ? empty : unknown;
}

/** An id can be longer than a label, so it can be split at any place. Only an environment and `leader` can precede it. */
function instanceIn(service: string, before: readonly string[]): Name {
  const start = before.findIndex((label, at) => !isReserved(label) || at === before.length - 1);
  const conditions = before.slice(0, start).join('.') || undefined;
  return { kind: 'service', service, conditions, id: before.slice(start).join('') };
}

/** Returns whether the labels have the form `_NAME._LABEL._LABEL`. With `_tcp` among them, the first is an interface. */
function hasOnlyUnderscores(labels: readonly string[]): boolean {
  return labels.every((label) => label.startsWith('_') && label !== '_tcp');
}

/** A node without a host agent has its address as its name, so `10.0.0.7.node.consul` resolves to 10.0.0.7. */
function nodeIn(labels: readonly string[]): Name {
  const missing = Math.max(0, 4 - labels.length);
  const address = '0.'.repeat(missing) + labels.join('.');
  if (!isIPv4(address)) return { kind: 'node', node: labels.join('.') };
  return missing > 0 ? empty : { kind: 'address', address };
}

function serviceIn(last: string, before: readonly string[]): Name {
  const [first, second] = before;
  // These are Consul's forms _NAME._tcp and _NAME._TAG.
  if (last.startsWith('_') && before.length <= 1) {
    if (first === undefined) return empty;
    const conditions = last === '_tcp' ? undefined : last.slice(1);
    return first.startsWith('_') ? { kind: 'service', service: first.slice(1), conditions } : unknown;
  }
  if (first === '_tcp') return empty;
  if (last.startsWith('_') && hasOnlyUnderscores([...before, last])) {
    const [service = '', ...labels] = [...before, last].map((label) => label.slice(1));
    return { kind: 'service', service, conditions: labels.join('.') };
  }
  const type = second === '_tcp' && first?.startsWith('_') ? first.slice(1) : undefined;
  const conditions = before.slice(type === undefined ? 0 : 2).join('.') || undefined;
  return { kind: 'service', service: last, conditions, interface: type };
}

/** Returns the address whose name a query asks for, or `null` if the query is no reverse lookup. */
export function reversedAddress({ labels, type }: Pick<Query, 'labels' | 'type'>): string | null {
  if (type !== 'PTR' || labels.at(-1) !== 'arpa') return null;
  const dotted = labels.slice(0, -2).reverse().join('.');
  if (labels.at(-2) === 'in-addr') return labels.length === 6 && isIPv4(dotted) ? dotted : null;
  if (labels.at(-2) !== 'ip6' || !/^[\da-f](\.[\da-f]){31}$/.test(dotted)) return null;
  return plainAddress(dotted.replaceAll('.', '').replace(/(.{4})(?=.)/g, '$1:'));
}
