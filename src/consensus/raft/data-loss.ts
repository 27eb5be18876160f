import type { RaftLog } from './log.ts';
import { generationOf } from './membership.ts';
import type {
  Acknowledged,
  HeartbeatRequest,
  Membership,
  NodeId,
  RaftMessage,
  SnapshotReceived,
  VoteRequest,
  VoteResponse,
} from './types.ts';

/**
 * This member's disk has less than the member acknowledged, for example because its data directory was replaced by an
 * older copy. It may vote twice in one term or elect a leader that lacks committed entries, so it must stop.
 */
export class DataLossError extends Error {
  override readonly name = 'DataLossError';
}

/**
 * This member and its leader have committed different entries. It happens when the members that could have proved a loss of
 * data were not running. Both may hold acknowledged writes, so nothing is deleted or marked: an operator has to decide.
 */
export class DifferentHistoryError extends Error {
  override readonly name = 'DifferentHistoryError';

  constructor(leader: NodeId, ownIndex: number, leaderIndex: number) {
    super(
      `This member and its leader ${leader} have different histories. This member has ${ownIndex} committed log entries and ` +
        `${leader} has ${leaderIndex}, but they are not the same ones. A data directory was probably replaced by an older ` +
        'copy. Nothing was deleted. See "Members with different histories" in docs/recovery.md for how to continue.',
    );
  }
}

const nothing: Acknowledged = { acknowledgedTerm: 0, acknowledgedIndex: 0 };

/**
 * Records what each peer has acknowledged to this process. Heartbeats and vote messages carry the record back to the
 * peer, so that the peer can detect that it has lost data.
 */
export class PeerRecords {
  readonly #records = new Map<NodeId, Acknowledged>();
  readonly #membership: () => Membership;

  constructor(membership: () => Membership) {
    this.#membership = membership;
  }

  of(peer: NodeId): Acknowledged {
    const record = this.#records.get(peer) ?? nothing;
    const generation = generationOf(this.#membership(), peer);
    return (record.generation ?? 0) === generation ? record : { ...nothing, generation };
  }

  sentInTerm(peer: NodeId, term: number): void {
    const record = this.of(peer);
    if (term > record.acknowledgedTerm) this.#records.set(peer, { ...record, acknowledgedTerm: term });
  }

  applied(peer: NodeId, index: number): void {
    const record = this.of(peer);
    if (index > record.acknowledgedIndex) this.#records.set(peer, { ...record, acknowledgedIndex: index });
  }
}

/** Whether the sender has the message's term on its disk. A pre-vote names a future term that no member has stored. */
export function hasStoredTerm(message: RaftMessage | SnapshotReceived): boolean {
  if ('unsynced' in message && message.unsynced) return false;
  return message.type !== 'pre-vote-request' && message.type !== 'pre-vote-response';
}

/**
 * Describes the term or entry that this member acknowledged to the sender but no longer has; `null` if none is lost.
 */
export function lossShownBy(
  { from, acknowledgedTerm, acknowledgedIndex }: VoteRequest | VoteResponse | HeartbeatRequest,
  term: number,
  log: RaftLog,
): string | null {
  if (acknowledgedTerm > term) {
    return `this member told ${from} that it was in term ${acknowledgedTerm}, and its data ends in term ${term}`;
  }
  return acknowledgedIndex > log.lastIndex ? missingEntry(from, acknowledgedIndex, log) : null;
}

export function missingEntry(from: NodeId, index: number, { lastIndex }: RaftLog): string {
  return `this member told ${from} that it stored log entry ${index}, and it does not have it. Its log ends at ${lastIndex}`;
}
