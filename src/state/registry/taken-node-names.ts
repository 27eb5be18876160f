import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { CommandRefusal, RegisterCommand } from '../../shared/replicated/machine.ts';
import { claimOf, isHolderOf } from '../../shared/replicated/nodes/name-claims.ts';
import { silentSince } from '../../shared/replicated/nodes/nodes.ts';
import { ownerOf } from '../../shared/replicated/owners.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import { isPlainRow } from './catalog/packed-registration.ts';
import { leaseMismatch } from './command-results.ts';

/**
 * Refuses the registration of a node whose name another live agent holds, so that only one of two simultaneous claims
 * succeeds. A machine that has rebooted has a new claim, so its command names the lease that it replaces.
 */
export function refusalOfTakenName(
  { registration: header, leaseId }: RegisterCommand,
  catalog: ReadonlyCatalog,
): CommandRefusal | null {
  if (isPlainRow(header)) return null;
  const registration = unpackRegistration(header);
  const holder = ownerOf(registration) === 'node' ? catalog.find(registration.name, registration.id) : undefined;
  if (!holder || ownerOf(holder.registration) !== 'node') return null;
  if (leaseId === holder.leaseId || silentSince(holder) !== undefined) return null;
  const id = claimOf(registration);
  const claim = id === undefined ? undefined : { id };
  return isHolderOf(holder.registration, claim, registration.compat?.consul.address) ? null : leaseMismatch(holder);
}
