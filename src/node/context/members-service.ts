import { membersService } from '../../model/members-service.ts';
import type { ServedOptions } from '../../model/service.ts';

/** The instance with which a member is listed. */
export function memberInstance(nodeId: string): { readonly name: string; readonly id: string } {
  return { name: membersService, id: `manifest-${nodeId}` };
}

/** Options of a write that may come from the member itself. */
export interface WriteOptions extends ServedOptions {
  /** The member itself writes, and the history says so. */
  readonly isMember?: true;
}
