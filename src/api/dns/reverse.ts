/** Reverse lookups, which find the name of a node or a service by its IP address. */

import { isIP, isIPv4 } from 'node:net';
import { isLoopback } from '../../base/loopback.ts';
import { plainAddress } from '../../base/networks.ts';
import { longStep, slice } from '../../base/slices.ts';
import type { ListingView } from '../../model/compat.ts';
import { nodeOf, shownService } from '../../model/consul/shown-service.ts';
import { isNodeInstance } from '../../model/nodes/nodes.ts';
import type { Query } from './packets.ts';
import { hostOf } from './targets.ts';

/** Estimated memory of an address and its name. */
const bytesPerName = 200;

/** Returns the address whose name a query asks for, or `null` if the query is no reverse lookup. */
export function reversedAddress({ labels, type }: Pick<Query, 'labels' | 'type'>): string | null {
  if (type !== 'PTR' || labels.at(-1) !== 'arpa') return null;
  const dotted = labels.slice(0, -2).reverse().join('.');
  if (labels.at(-2) === 'in-addr') return labels.length === 6 && isIPv4(dotted) ? dotted : null;
  if (labels.at(-2) !== 'ip6' || !/^[\da-f](\.[\da-f]){31}$/.test(dotted)) return null;
  return plainAddress(dotted.replaceAll('.', '').replace(/(.{4})(?=.)/g, '$1:'));
}

/**
 * Maps each address to one name. As in Consul, a node wins over a service, and health plays no part. All lookups share
 * this map, so an unknown address costs no search.
 */
export function namesByAddressView(datacenter: string): ListingView<ReadonlyMap<string, string>> {
  return {
    key: `dns reverse ${datacenter}`,
    *make(instances) {
      const [nodes, names] = [new Map<string, string>(), new Map<string, string>()];
      for (const instance of instances) {
        if (slice.isOver(longStep)) yield;
        const shown = shownService(instance);
        if (!shown) continue;
        const node = nodeOf(shown);
        if (shown.others.Node) addName(nodes, node.address, `${node.name}.node.${datacenter}.consul`);
        // The loopback address of a service can belong to another machine than the client's.
        if (!isNodeInstance(instance.registration) && !isLoopback(shown.address))
          addName(names, shown.address, `${shown.name}.service.${datacenter}.consul`);
      }
      for (const [address, name] of nodes) names.set(address, name);
      return names;
    },
    bytesOf: ({ size }) => bytesPerName * size,
  };
}

/** Keeps the first name in alphabetical order, so that all members give the same one. */
function addName(names: Map<string, string>, host: string, text: string): void {
  const [address, name] = [hostOf(host), hostOf(text)];
  if (address && name && isIP(address) !== 0 && name <= (names.get(address) ?? name)) names.set(address, name);
}
