import { invariant } from './assert.ts';
import type { Membership, NodeId } from './types.ts';

/*
 * This file computes majorities. During a joint membership change, each decision needs a majority of both the old and
 * the new voters (dissertation, section 4.3), so all code that counts members must use these functions.
 */

/**
 * Returns the largest value that a majority of `voters` has reached, whatever their order (quorum index). This runs for
 * every acknowledgement, so it counts in place instead of sorting an array.
 */
function majorityValue(voters: readonly NodeId[], reachedBy: (id: NodeId) => number): number {
  let greatest: number | null = null;
  for (const voter of voters) {
    const value = reachedBy(voter);
    if (greatest !== null && value <= greatest) continue;
    let reached = 0;
    for (const other of voters) if (reachedBy(other) >= value) reached++;
    if (reached * 2 > voters.length) greatest = value;
  }
  invariant(greatest !== null, 'a majority needs at least one voter');
  return greatest;
}

/**
 * Returns the largest value, such as a match index or a read round, that a quorum has reached. In a joint membership,
 * both the old and the new voters must have a majority.
 */
export function quorumValue(membership: Membership, reachedBy: (id: NodeId) => number): number {
  const incoming = majorityValue(membership.voters, reachedBy);
  if (membership.votersOutgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(membership.votersOutgoing, reachedBy));
}

/** Returns the smallest number of ticks within which a whole quorum has responded. */
export function quorumAgeTicks(membership: Membership, ageTicksOf: (id: NodeId) => number): number {
  return Math.max(0, -quorumValue(membership, (id) => -ageTicksOf(id)));
}

export type VoteOutcome = 'won' | 'lost' | 'pending';

function majorityOutcome(voters: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): VoteOutcome {
  const needed = Math.floor(voters.length / 2) + 1;
  const granted = voters.filter((id) => votes.get(id) === true).length;
  const open = voters.filter((id) => !votes.has(id)).length;
  if (granted >= needed) return 'won';
  return granted + open >= needed ? 'pending' : 'lost';
}

/** Returns the outcome of the votes received so far. Votes of members that are not voters are ignored. */
export function voteOutcome(membership: Membership, votes: ReadonlyMap<NodeId, boolean>): VoteOutcome {
  invariant(membership.voters.length > 0, 'an election needs at least one voter');
  const incoming = majorityOutcome(membership.voters, votes);
  if (membership.votersOutgoing.length === 0) return incoming;
  const outgoing = majorityOutcome(membership.votersOutgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}
