/** Reverse lookups, which find the name of a node or a service by its IP address. */

import { isIP } from 'node:net';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { longStep, slice } from '../../../shared/base/slices.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { shownService } from '../../../shared/model/consul/shown-service.ts';
import { nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';
import { hostOf } from './targets.ts';

/** Estimated memory of an address and its name. */
const bytesPerName = 200;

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
