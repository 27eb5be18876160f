import { owningNodeKey } from '../../../model/access/node-limits.ts';
import type { Registration } from '../../../model/records.ts';
import type { ServedOptions } from '../../../model/service.ts';
import { sealed } from '../../../model/validation/validation.ts';

/** An instance that a program registers with the token of a node belongs to that node, without the program saying so. */
export function withOwningNode(registration: Registration, { onNode }: ServedOptions): Registration {
  if (!onNode?.isOfToken || registration.compat || owningNodeKey in registration.metadata) return registration;
  return sealed({ ...registration, metadata: { ...registration.metadata, [owningNodeKey]: onNode.node } });
}
