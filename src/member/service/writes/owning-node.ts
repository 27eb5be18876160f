import type { ServedOptions } from '../../../shared/model/service.ts';
import { owningNodeKey } from '../../../shared/replicated/access/node-limits.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { sealed } from '../../../shared/replicated/validation/validation.ts';

/** An instance that a program registers with the token of a node belongs to that node, without the program saying so. */
export function withOwningNode(registration: Registration, { onNode }: ServedOptions): Registration {
  if (!onNode?.isOfToken || registration.compat || owningNodeKey in registration.metadata) return registration;
  return sealed({ ...registration, metadata: { ...registration.metadata, [owningNodeKey]: onNode.node } });
}
