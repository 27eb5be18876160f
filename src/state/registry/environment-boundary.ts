import { crossingOf } from '../../shared/replicated/access/environments.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { Command, CommandRefusal } from '../../shared/replicated/machine.ts';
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
