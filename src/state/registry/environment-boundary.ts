import { crossingOf } from '../../shared/replicated/access/environments.ts';
import type { EnvironmentRefusal } from '../../shared/replicated/environment-refusals.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { Command, CommandRefusal, RegisterCommand } from '../../shared/replicated/machine.ts';
import { needsFreeId, takenIdOf, takesForeignId } from '../../shared/replicated/taken-ids.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import type { ReadonlyCopies } from './sources/copies.ts';
import { yieldsToCommand } from './yielding-previews.ts';

/** Returns the environments to which the caller of a command is limited, if it is limited. */
export function boundaryOf(command: Command): readonly string[] | undefined {
  return 'within' in command ? command.within : undefined;
}

/**
 * Refuses a command that would touch an instance outside its caller's environments. The state machine decides this, so
 * that no other write can come between the check and the change.
 */
export function refusalAtBoundary(
  command: Command,
  catalog: ReadonlyCatalog,
  copies: ReadonlyCopies,
  has: Capabilities,
): CommandRefusal | null {
  if (!('within' in command) || command.within === undefined) return null;
  const after = command.type === 'register' ? command.registration : undefined;
  const { name, id } = command.type === 'register' ? command.registration : command;
  // A copy counts too, because a registration with its id would remove it.
  const listed = catalog.registrationOf(name, id) ?? copies.find(name, id)?.registration;
  const before = yieldsToCommand(listed, command, has) ? undefined : listed;
  const crossing = crossingOf(command.within, before, after);
  return crossing && { type: 'refused', code: 'forbidden', details: crossing };
}

/** Refuses a registration that would replace the instance of another environment (`taken-ids.ts`). */
export function refusalOfTakenId(
  { registration: header, updatesRevision, leaseId, within }: RegisterCommand,
  catalog: ReadonlyCatalog,
): EnvironmentRefusal | null {
  // An update names the listed instance, and may move it to another environment.
  if (updatesRevision !== undefined || !needsFreeId(header)) return null;
  const listed = catalog.find(header.name, header.id);
  if (!listed) return null;
  const registration = unpackRegistration(header);
  if (!takesForeignId(registration, listed.registration)) return null;
  // Two other refusals say more. `lease_mismatch` tells a displaced process to wait for the id, and `forbidden` names the token.
  if (leaseId !== undefined && leaseId < listed.leaseId) return null;
  if (within && crossingOf(within, listed.registration, registration)) return null;
  return takenIdOf(registration, listed.registration);
}
