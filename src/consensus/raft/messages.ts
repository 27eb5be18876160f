import { holdsMembership, isValidMembership } from './membership.ts';
import type { Acknowledged, LogStart, RaftMessage, SnapshotReceived } from './types.ts';

type WithoutAddress<Message> = Message extends RaftMessage ? Omit<Message, 'from' | 'to' | 'term'> : never;

/** A message without the sender, receiver and term, which the core adds when it sends the message. */
export type MessageBody = WithoutAddress<RaftMessage>;

function isIndex(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/**
 * Whether a correct peer could have sent this message in any state. Malformed messages are dropped, so that a broken
 * peer can neither stop this process nor alter its log. The handlers check whether a message fits the current state.
 */
export function isWellFormed(message: RaftMessage | SnapshotReceived): boolean {
  if (message.from === '' || !isIndex(message.term) || message.term === 0 || !isIndex(message.term + 1)) return false;
  switch (message.type) {
    case 'pre-vote-request':
    case 'vote-request':
      return (
        isIndex(message.lastLogIndex) &&
        isIndex(message.lastLogTerm) &&
        message.lastLogTerm < message.term &&
        isReminder(message)
      );
    case 'append-request':
      return isIndex(message.prevLogIndex) && isIndex(message.commitIndex) && hasWellFormedEntries(message);
    case 'append-response':
      return isIndex(message.index) && isIndex(message.hintIndex) && isIndex(message.hintTerm);
    case 'heartbeat-request':
      return (
        isIndex(message.commitIndex) && isIndex(message.commitTerm) && isIndex(message.readRound) && isReminder(message)
      );
    case 'heartbeat-response':
      return isIndex(message.readRound);
    case 'read-index-request':
      return isIndex(message.context);
    case 'read-index-response':
      return isIndex(message.context) && (message.index === null || isIndex(message.index));
    case 'snapshot-received':
      return (
        isPosition(message.snapshot) &&
        message.snapshot.term <= message.term &&
        isValidMembership(message.snapshot.membership)
      );
    case 'pre-vote-response':
    case 'vote-response':
      return isIndex(message.commitIndex) && isIndex(message.commitTerm) && isReminder(message);
    case 'timeout-now':
      return true;
  }
}

function isReminder({ acknowledgedTerm, acknowledgedIndex }: Acknowledged): boolean {
  return isIndex(acknowledgedTerm) && isIndex(acknowledgedIndex);
}

/**
 * Whether a snapshot can end at this position. Term 0 is valid: the backup that a restored cluster began with has it.
 */
function isPosition({ index, term }: LogStart): boolean {
  return isIndex(index) && index > 0 && isIndex(term);
}

/**
 * Checks that the entries follow `prevLogIndex` without gaps, that their terms never decrease or exceed the sender's
 * term, and that each membership entry is valid.
 */
function hasWellFormedEntries(request: Extract<RaftMessage, { readonly type: 'append-request' }>): boolean {
  let index = request.prevLogIndex;
  let term = request.prevLogTerm;
  if (!isIndex(term) || term > request.term || (index === 0 && term !== 0)) return false;
  for (const entry of request.entries) {
    if (entry.index !== index + 1 || !isIndex(entry.term) || entry.term < Math.max(term, 1)) return false;
    if (entry.term > request.term || (entry.kind === 'membership' && !holdsMembership(entry.data))) return false;
    index = entry.index;
    term = entry.term;
  }
  return true;
}

/**
 * How far one message may raise the term. Without a limit, one faulty message could use up all terms, and no leader could
 * be elected again. An election raises the term by one and follows an election timeout: even with ten elections a second,
 * a member could be away for 13 years before it missed this many.
 */
const maxTermStep = 2 ** 32;

/**
 * Returns why no correct member would send this message, or `null` if the message is plausible. The sender need not be
 * a known member: a member that was offline may hear from a leader that joined meanwhile (section 4.1).
 */
export function problemWith(message: RaftMessage | SnapshotReceived, ownTerm: number): string | null {
  if (!isWellFormed(message)) return `a malformed ${message.type}`;
  if (message.term - ownTerm > maxTermStep) return `a term (${message.term}) far ahead of this member's`;
  return null;
}
