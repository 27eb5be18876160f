/** How every report names an instance and its version for people. */

import type { InstanceRecord } from '../records.ts';
import { nodeNameOf } from './nodes.ts';

/** The id of a host agent's instance is the id from its definition, followed by this hash. */
export const hashAtEnd = /-[0-9a-f]{12}$/;

/** Returns a name such as "web on h1" for the instance of a host agent, and the id of any other instance. */
export function instanceLabel(instance: Pick<InstanceRecord, 'id' | 'name' | 'metadata'>): string {
  const node = nodeNameOf(instance);
  return node === undefined ? instance.id : `${instance.id.replace(hashAtEnd, '') || instance.name} on ${node}`;
}

/** Returns `undefined` for 0.0.0, which an instance gets if its definition states no version. */
export function statedVersion(version: string): string | undefined {
  return version === '0.0.0' ? undefined : version;
}
