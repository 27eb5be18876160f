/** The indexes through which a listing finds its instances. A member builds each of them at its first use. */

import { isLoopback } from '../../base/loopback.ts';
import { plainAddress } from '../../base/networks.ts';
import { withoutBrackets } from '../../base/text/brackets.ts';
import { owningNodeOf } from '../../replicated/access/node-limits.ts';
import { nodeOf } from '../../replicated/consul/compat.ts';
import type { RegistrationHeader } from '../../replicated/instance-header.ts';
import { shownMetadata } from '../../replicated/metadata-secrets.ts';
import type { Registration } from '../../replicated/records.ts';
import { shownService } from './shown-service.ts';

/** A member keeps one index for each such object, so define it once. */
export interface InstanceIndex {
  readonly name: string;
  /** Returns false if the registration has no key, which saves parsing it. */
  mayHaveKeys?(header: RegistrationHeader): boolean;
  keysOf(registration: Registration): readonly string[];
}

/** Finds the instances with a key. It can also find a few others, so the view must test each instance. */
export interface IndexLookup {
  readonly index: InstanceIndex;
  readonly key: string;
}

/** The key is the name of the node at which Consul's API shows an instance, in lower case. */
export const byNode: InstanceIndex = {
  name: 'node',
  keysOf(registration) {
    const service = shownService({ registration });
    return service ? [nodeOf(service).name.toLowerCase()] : [];
  },
};

/** All spellings of an address have one key. */
function keyOfAddress(address: string): string {
  const host = plainAddress(withoutBrackets(address.toLowerCase()));
  const isName = /^[^:]*[a-z][^:]*$/.test(host);
  return isName && isLoopback(host) ? '127.0.0.1' : host;
}

const byAddress: InstanceIndex = {
  name: 'address',
  keysOf(registration) {
    const service = shownService({ registration });
    return service ? [service.address, nodeOf(service).address].map(keyOfAddress) : [];
  },
};

/** Finds the instances for which Consul's API shows an address, as their own or as that of their node. */
export const lookupOfAddress = (address: string): IndexLookup => ({ index: byAddress, key: keyOfAddress(address) });

/** Consul adds the network segment, which is always empty, to the meta of an agent's node. */
export function nodeMetaOf({ compat }: Registration): Readonly<Record<string, string>> {
  const { hosted, external } = compat?.consul ?? {};
  if (hosted) return { 'consul-network-segment': '', ...shownMetadata(hosted.meta) };
  return external ? shownMetadata(external.meta) : {};
}

/** Each entry in the meta of an instance's node is a key, as `key:value`. */
export const byNodeMeta: InstanceIndex = {
  name: 'node meta',
  keysOf: (registration) => Object.entries(nodeMetaOf(registration)).map((entry) => entry.join(':')),
};

export const byOwningNode: InstanceIndex = {
  name: 'owning node',
  keysOf: (registration) => [owningNodeOf(registration) ?? []].flat(),
};

/** Has only the instances of sources. The key is the service id that Consul's API shows. */
export const byIdOfCopy: InstanceIndex = {
  name: 'id of copy',
  mayHaveKeys: ({ source }) => source !== undefined,
  keysOf: ({ id, compat }) => [compat?.consul.id ?? id],
};
