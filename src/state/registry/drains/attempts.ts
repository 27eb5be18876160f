/**
 * Most results are final: a request that is repeated with its idempotency key gets the same result again. But a drain
 * that cannot be carried out now must succeed when its caller tries again later, while a delayed copy of the refused
 * attempt must not. The log index tells the two apart. The result names the entry that decided it, and an attempt names
 * the entry that its member had applied when the request arrived.
 */

import type { Command, CommandResult } from '../../../shared/replicated/machine.ts';

/** Returns whether the command has changed nothing, but could succeed if it were applied again later. */
export function isProvisional(command: Command, result: CommandResult): boolean {
  if (result.type === 'refused') return result.code === 'too_few_instances';
  return result.type === 'done' && command.type === 'set-node-maintenance';
}

/** Returns the index of the entry that decided a provisional result. Without the capability `drainAttempts`, no result has this index. */
export function decisionIndexOf(result: CommandResult): number | undefined {
  return 'decidedAtIndex' in result ? result.decidedAtIndex : undefined;
}

/** Returns whether the command is an attempt that began after this provisional result, and so needs its own decision. */
export function isAttemptAfter(command: Command, result: CommandResult): boolean {
  const decidedAtIndex = decisionIndexOf(result);
  if (decidedAtIndex === undefined || !('arrivedAtIndex' in command)) return false;
  return (command.arrivedAtIndex ?? 0) >= decidedAtIndex;
}
