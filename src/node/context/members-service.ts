import { RegistryError } from '../../model/errors.ts';
import { membersService } from '../../model/members-service.ts';
import type { ServedOptions } from '../../model/service.ts';

/** The instance with which a member is listed. */
export function memberInstance(nodeId: string): { readonly name: string; readonly id: string } {
  return { name: membersService, id: `manifest-${nodeId}` };
}

/** Options of a write that may come from the member itself. */
export interface WriteOptions extends ServedOptions {
  /** The member itself writes. APIs never set this for a client. */
  readonly isMember?: true;
}

export function mayWrite(service: string, { isMember }: WriteOptions): boolean {
  return isMember === true || service !== membersService;
}

/** @throws RegistryError `forbidden` when a client writes to the members' service */
export function checkWriter(service: string, options: WriteOptions): void {
  if (mayWrite(service, options)) return;
  throw new RegistryError(
    'forbidden',
    `Only members of the cluster can register, renew or deregister instances of the service "${membersService}". Use another service name.`,
    { field: 'name', value: service },
  );
}
