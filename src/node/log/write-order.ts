import type { ClientCommand } from '../../registry/commands.ts';
import { shareOf } from './proposals.ts';

/**
 * Sorts writes for the leader. The types with the largest share of the limits come first, so that heartbeats and
 * deregistrations still find room under load. A write never overtakes an earlier write for the same instance, because a
 * deregistration would then find nothing, and the instance would stay. The same holds for a claim and for a session.
 */
export function inSendingOrder<Write extends { readonly command: ClientCommand }>(writes: Iterable<Write>): Write[] {
  const lastPriorities = new Map<string, number>();
  const prioritized = Array.from(writes, (write) => {
    const instance = subjectOf(write.command);
    const share = shareOf[write.command.type];
    if (instance === null) return { write, priority: share };
    const priority = Math.min(share, lastPriorities.get(instance) ?? share);
    lastPriorities.set(instance, priority);
    return { write, priority };
  });
  return prioritized.sort((one, other) => other.priority - one.priority).map(({ write }) => write);
}

/** Commands that name a lease instead of an instance need no order: the lease exists only after its registration. */
function subjectOf(command: ClientCommand): string | null {
  if ('claimId' in command) return `claim ${command.name} ${command.claimId}`;
  if (command.type === 'create-session') return `session ${command.session.id}`;
  if (command.type === 'destroy-session') return `session ${command.id}`;
  if (command.type === 'transact-keys') {
    const step = command.operations.find((each) => 'session' in each);
    return step ? `session ${step.session}` : null;
  }
  const target = command.type === 'register' ? command.registration : command;
  return 'name' in target && 'id' in target ? `${target.name}/${target.id}` : null;
}
