/** Reverse lookups, which find the name of a node or a service by its IP address. */

import { isLoopback } from '../../../shared/base/loopback.ts';
import { longStep, slice } from '../../../shared/base/slices.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { shownService } from '../../../shared/model/consul/shown-service.ts';
import { nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';
import { hostOf } from './targets.ts';

/** Finds the one name of an IP address. As in Consul, a node wins over a service, and health plays no part. */
export function nameView(address: string, datacenter: string): ListingView<string | null> {
  return {
    key: `dns reverse ${address} ${datacenter}`,
    *make(instances) {
      let ofNode: string | null = null;
      let ofService: string | null = null;
      for (const instance of instances) {
        if (slice.isOver(longStep)) yield;
        const shown = shownService(instance);
        if (!shown) continue;
        const node = nodeOf(shown);
        if (shown.others.Node && hostOf(node.address) === address)
          ofNode = firstOf(ofNode, `${node.name}.node.${datacenter}.consul`);
        // The loopback address of a service can belong to another machine than the client's.
        if (!isNodeInstance(instance.registration) && !isLoopback(shown.address) && hostOf(shown.address) === address)
          ofService = firstOf(ofService, `${shown.name}.service.${datacenter}.consul`);
      }
      return ofNode ?? ofService;
    },
    bytesOf: (name) => 2 * (name?.length ?? 0),
  };
}

/** Keeps the first valid name in alphabetical order, so that all members give the same one. */
function firstOf(known: string | null, text: string): string | null {
  const name = hostOf(text);
  return name !== null && name <= (known ?? name) ? name : known;
}
