import type { ServedOptions } from '../../shared/model/service.ts';
import { membersService } from '../../shared/replicated/members-service.ts';

/** Returns the service name and the instance id under which a member registers itself. */
export function memberInstance(nodeId: string): { readonly name: string; readonly id: string } {
  return { name: membersService, id: `manifest-${nodeId}` };
}

/** Options of a write that may come from the member itself. */
export interface WriteOptions extends ServedOptions {
  /** True if the member itself makes the write. The history then names the member as the actor. */
  readonly isMember?: true;
}
