/** How every report names an instance and its version for people. */

import { addressOf } from '../drains/addresses.ts';
import type { InstanceRecord } from '../records.ts';
import { nodeNameOf } from './nodes.ts';

/** The id of a host agent's instance is the id from its definition, followed by this hash. */
export const hashAtEnd = /-[0-9a-f]{12}$/;

/** A UUID, a hash, a timestamp, or a long mix of letters and digits. */
const generatedPart = /[0-9a-f]{8}-[0-9a-f]{4}-|[0-9a-f]{12}|\d{10}|(?<![a-z\d])(?=(?:[a-z]*\d+[a-z]){2})[a-z\d]{16}/i;

type Named = Pick<InstanceRecord, 'id' | 'name' | 'metadata'>;

/** Returns whether an id has a random part, which tells people nothing. The hash that the registry appends does not count. */
export function isGeneratedId(id: string): boolean {
  const own = id.replace(hashAtEnd, '');
  // The registry's own short ids stay, because commands take them.
  return generatedPart.test(own) || (own !== id && /\b(?=\D*\d)[0-9a-f]{8}\b/.test(own));
}

/** Works like `labelById`, but returns a name such as "web at 10.0.0.1:80 on h1" for a generated id with an address. */
export function instanceLabel(instance: Named & Partial<Pick<InstanceRecord, 'interfaces'>>): string {
  const { id, name, interfaces, metadata } = instance;
  const address = interfaces && isGeneratedId(id) ? addressOf({ interfaces, metadata }) : undefined;
  if (address === undefined) return labelById(instance);
  const node = nodeNameOf(instance);
  return `${name} at ${address}${node === undefined ? '' : ` on ${node}`}`;
}

/**
 * Returns a name such as "web on h1" for the instance of a host agent, and the id of any other instance. The refusal of a
 * drain has these names, so a change needs a new feature level.
 */
export function labelById(instance: Named): string {
  const node = nodeNameOf(instance);
  return node === undefined ? instance.id : `${instance.id.replace(hashAtEnd, '') || instance.name} on ${node}`;
}

/** Returns `undefined` for 0.0.0, which an instance gets if its definition states no version. */
export function statedVersion(version: string): string | undefined {
  return version === '0.0.0' ? undefined : version;
}
