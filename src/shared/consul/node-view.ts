import { longStep, slice } from '../base/slices.ts';
import type { IndexedScope, ListingView } from '../model/consul/compat-service.ts';
import { byNode } from '../model/consul/instance-indexes.ts';
import { shownService } from '../model/consul/shown-service.ts';
import { nodeOf } from '../replicated/consul/compat.ts';
import { membersService } from '../replicated/members-service.ts';
import type { Copy } from './copy-view.ts';

/** The ids by which Consul's clients know an instance and its checks. */
export interface ServiceOfNode {
  /** The agent is `null` for an instance that was registered through Manifest's own API. */
  readonly agent: string | null;
  readonly id: string;
  readonly checkIds: readonly string[];
  readonly instance: Omit<Copy, 'source'>;
  /** Set if the instance belongs to a source. */
  readonly copy?: Copy | undefined;
}

/** Returns the scope with the instances that reads show at a node. */
export function scopeOfNode(name: string): IndexedScope {
  return { of: 'indexed', lookups: [{ index: byNode, key: name.toLowerCase() }] };
}

/** Finds the instances that reads show at a node. @param node the node's name in lower case */
export function nodeView(node: string): ListingView<readonly ServiceOfNode[]> {
  return {
    key: `services of node ${node}`,
    *make(instances) {
      const found: ServiceOfNode[] = [];
      for (const instance of instances) {
        if (slice.isOver(longStep)) yield;
        const { name, id, source, compat, metadata, checks = [] } = instance.registration;
        const service = name === membersService ? null : shownService(instance);
        if (!service || nodeOf(service).name.toLowerCase() !== node) continue;
        const checkIds = checks.map((check) => check.id);
        const own = { name, id, metadata: { environment: metadata.environment } };
        const copy = source === undefined ? undefined : { ...own, source };
        found.push({ agent: compat?.consul.agent ?? null, id: service.id, checkIds, instance: own, copy });
      }
      return found;
    },
    bytesOf: (found) => JSON.stringify(found).length,
  };
}
