import type { NodeId } from '../../../../src/consensus/raft/types.ts';
import type { Facts, Terms } from './member.ts';

/** What an observer of all members must remember to check the rules of Raft. */
export interface History {
  /** The longest log that any member has applied. */
  readonly applied: Terms;
  readonly leaderByTerm: Readonly<Record<number, NodeId>>;
  /** How many entries were applied when the read began. A budget has at most one read. */
  readonly appliedBeforeRead: number;
}

export const noHistory: History = { applied: '', leaderByTerm: {}, appliedBeforeRead: 0 };

/**
 * Returns the history after a member's step, which is the same object if the step adds nothing to it.
 * @throws Error if the step contradicts the history
 */
export function observe(before: History, { id, applied, ledTerm }: Facts, readIndex: number | null): History {
  if (readIndex !== null && readIndex < before.appliedBeforeRead) throw new Error(`a read at ${id} is stale`);
  let history = before;
  if (!before.applied.startsWith(applied)) {
    if (!applied.startsWith(before.applied)) throw new Error(`${id} applies other entries than were applied before`);
    history = { ...before, applied };
  }
  if (ledTerm === null || history.leaderByTerm[ledTerm] === id) return history;
  if (ledTerm in history.leaderByTerm) throw new Error(`term ${ledTerm} has two leaders`);
  return { ...history, leaderByTerm: { ...history.leaderByTerm, [ledTerm]: id } };
}

export function checkDisks({ applied }: History, members: readonly Facts[]): void {
  const holders = members.filter(({ stored }) => stored.startsWith(applied));
  if (holders.length * 2 <= members.length) throw new Error('an applied entry is not on a majority of the disks');
}
