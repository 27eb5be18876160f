import type { PeerRecords } from '../data-loss.ts';
import type { MessageBody } from '../messages.ts';
import type { NodeId, VoteRequest, VoteResponse } from '../types.ts';
import { grantsVote } from './election.ts';
import type { LeaderContact } from './leader-contact.ts';
import type { MemberParts } from './leader-messages.ts';

export interface VoterHost {
  nowTick(): number;
  leaderId(): NodeId | null;
  /** Is called when this member has granted its vote. */
  voted(): void;
  send(to: NodeId, body: MessageBody): void;
}

/** Responds to the requests of candidates and pre-candidates. */
export class Voter {
  readonly #host: VoterHost;
  readonly #parts: MemberParts;
  readonly #contact: LeaderContact;
  readonly #records: PeerRecords;

  constructor(host: VoterHost, parts: MemberParts, contact: LeaderContact, records: PeerRecords) {
    this.#host = host;
    this.#parts = parts;
    this.#contact = contact;
    this.#records = records;
  }

  requested(request: VoteRequest): void {
    const ownTerm = this.#parts.persistence.term;
    const voter = { term: ownTerm, votedFor: this.#parts.persistence.votedFor, leaderId: this.#host.leaderId() };
    const granted = grantsVote(voter, this.#parts.log, request);
    const known = this.#knownTo(request.from);
    if (request.type === 'pre-vote-request') {
      const term = granted ? request.term : ownTerm;
      const address = { from: this.#parts.config.id, to: request.from, term };
      // The commit index is withheld: the candidate is still in an older term, whose leader could replace entries that
      // this later term has committed.
      const hidden = granted && term === ownTerm ? { commitIndex: 0, commitTerm: 0 } : {};
      this.#parts.persistence.send({ type: 'pre-vote-response', ...address, granted, ...known, ...hidden });
      return;
    }
    if (granted) {
      this.#parts.persistence.voteFor(request.from);
      this.#host.voted();
    }
    this.#host.send(request.from, { type: 'vote-response', granted, ...known });
  }

  /** Refuses a request from an older term. */
  refuse({ type, from }: VoteRequest): void {
    const response = type === 'pre-vote-request' ? 'pre-vote-response' : 'vote-response';
    this.#host.send(from, { type: response, granted: false, ...this.#knownTo(from) });
  }

  /** Returns the fields that every vote response carries in addition to the vote. */
  #knownTo(candidate: NodeId): Omit<VoteResponse, 'type' | 'from' | 'to' | 'term' | 'granted'> {
    const { commitIndex, commitTerm } = this.#parts.log;
    const vouches = this.#contact.vouches(this.#host.nowTick());
    return { vouches, commitIndex, commitTerm, ...this.#records.of(candidate) };
  }
}
