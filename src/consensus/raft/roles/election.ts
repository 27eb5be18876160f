import type { RaftLog } from '../log.ts';
import { type VoteOutcome, voteOutcome } from '../quorum.ts';
import type { Membership, NodeId, VoteRequest } from '../types.ts';

/**
 * Counts the votes of one pre-vote or election of this member. The caller must record only responses of that phase and
 * term (stale vote reply).
 */
export class Campaign {
  readonly #votes = new Map<NodeId, boolean>();
  #vouched = false;

  /** Records a voter's first response. Later responses of the same voter are ignored. */
  record(voter: NodeId, granted: boolean, vouches: boolean): void {
    if (this.#votes.has(voter)) return;
    this.#votes.set(voter, granted);
    if (granted && vouches) this.#vouched = true;
  }

  /** Evaluates the votes so far. The caller passes the current membership after each response. */
  outcome(membership: Membership): VoteOutcome {
    return voteOutcome(membership, this.#votes);
  }

  /** Whether a voter that granted its vote has recently seen a working leader (`RaftStatus.vouches`). */
  get vouched(): boolean {
    return this.#vouched;
  }
}

export interface Voter {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly leaderId: NodeId | null;
}

/**
 * Decides whether to vote for a candidate (paper, sections 5.2 and 5.4.1). A pre-vote is not binding, so a vote in an
 * older term does not prevent it. The caller has already ignored candidates that would disrupt a working leader.
 */
export function grantsVote(voter: Voter, log: RaftLog, request: VoteRequest): boolean {
  const isFree = voter.votedFor === null && voter.leaderId === null;
  const isForLaterTerm = request.type === 'pre-vote-request' && request.term > voter.term;
  const mayVote = voter.votedFor === request.from || isFree || isForLaterTerm;
  return mayVote && log.isUpToDate(request.lastLogIndex, request.lastLogTerm);
}
