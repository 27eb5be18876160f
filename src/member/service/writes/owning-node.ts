import { owningNodeKey } from '../../../shared/model/access/node-limits.ts';
import type { Registration } from '../../../shared/model/records.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { sealed } from '../../../shared/model/validation/validation.ts';

/** An instance that a program registers with the token of a node belongs to that node, without the program saying so. */
export function withOwningNode(registration: Registration, { onNode }: ServedOptions): Registration {
  if (!onNode?.isOfToken || registration.compat || owningNodeKey in registration.metadata) return registration;
  return sealed({ ...registration, metadata: { ...registration.metadata, [owningNodeKey]: onNode.node } });
}
