import type { ClientCommand } from '../../registry/commands.ts';
import { ruleOf } from './command-rules.ts';

/**
 * Sorts writes for the leader. The commands with the largest share of the limits come first, so that heartbeats and
 * deregistrations still find room under load. A write never overtakes an earlier write for the same instance, because a
 * deregistration would then find nothing, and the instance would stay. The same holds for a claim and for a session.
 */
export function inSendingOrder<Write extends { readonly command: ClientCommand }>(writes: Iterable<Write>): Write[] {
  const lastPriorities = new Map<string, number>();
  const prioritized = Array.from(writes, (write) => {
    const { share, subjectOf } = ruleOf(write.command);
    const subject = subjectOf(write.command);
    if (subject === null) return { write, priority: share };
    const priority = Math.min(share, lastPriorities.get(subject) ?? share);
    lastPriorities.set(subject, priority);
    return { write, priority };
  });
  return prioritized.sort((one, other) => other.priority - one.priority).map(({ write }) => write);
}
