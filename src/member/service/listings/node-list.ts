/** Keeps the list of `GET /v1/nodes` up to date, so that a read need not parse every instance to count it. */

import { isDeepStrictEqual } from 'node:util';
import { type Sliced, slice, sorting } from '../../../shared/base/slices.ts';
import type { ListingView, NodeParts } from '../../../shared/model/consul/compat-service.ts';
import type { InstanceIndex } from '../../../shared/model/consul/instance-indexes.ts';
import { compareNodes, type ListedNode, NodeList } from '../../../shared/model/nodes/listed-nodes.ts';
import { allEnvironments } from '../../../shared/replicated/environment-names.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { estimateJsonMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import { newRecord } from '../../../state/registry/catalog/views.ts';

/** The node in the metadata can differ from the one that Consul's API shows, and a native instance can have it too. */
const byNodeInMetadata: InstanceIndex = {
  name: 'node in metadata',
  keysOf: (registration) => [nodeNameOf(registration) ?? []].flat(),
};

const bytesPerReference = 8;

const memoryOf = (nodes: readonly ListedNode[]): number => estimateJsonMemory(JSON.stringify(nodes), nodes);

const byService = ({ registration: one }: Instance, { registration: other }: Instance): number =>
  Number(one.name > other.name) - Number(one.name < other.name);

function* listing(instances: readonly Instance[]): Sliced<ListedNode[]> {
  const nodes = new NodeList(newRecord);
  for (const instance of yield* sorting(instances, byService)) {
    if (slice.isOver()) yield;
    nodes.add(instance, instance.registration);
  }
  return nodes.finish();
}

class ListedParts implements NodeParts<readonly ListedNode[]> {
  bytes = 0;
  readonly #byPart = new Map<number, readonly ListedNode[]>();
  #all: readonly ListedNode[] | undefined;

  *setting(part: number, instances: readonly Instance[]): Sliced<void> {
    const [known, nodes] = [this.#byPart.get(part), yield* listing(instances)];
    if (isDeepStrictEqual(known ?? [], nodes)) return;
    this.bytes += memoryOf(nodes) - (known ? memoryOf(known) : 0);
    this.#byPart.set(part, nodes);
    this.#all = undefined;
  }

  *joining(): Sliced<readonly ListedNode[]> {
    this.#all ??= yield* sorting([...this.#byPart.values()].flat(), compareNodes);
    return this.#all;
  }
}

export const nodeListView: ListingView<readonly ListedNode[]> = {
  key: 'node list',
  furtherEnvironments: () => [allEnvironments],
  make: listing,
  bytesOf: ({ length }) => bytesPerReference * length,
  inParts: {
    nodeIndex: byNodeInMetadata,
    waitsForContent: false,
    mayShowAny: () => true,
    newParts: () => new ListedParts(),
  },
};
