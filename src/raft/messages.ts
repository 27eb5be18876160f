import type { Acknowledged } from './data-loss.ts';
import { holdsMembership, isValidMembership } from './membership.ts';
import type { LogStart, RaftMessage, SnapshotReceived } from './types.ts';

type WithoutAddress<Message> = Message extends RaftMessage ? Omit<Message, 'from' | 'to' | 'term'> : never;

/** A message before the core has put sender, receiver and term on it. */
export type MessageBody = WithoutAddress<RaftMessage>;

function isIndex(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/**
 * Whether a correct peer could have sent this at all. What fails here is dropped: a broken peer must neither stop this
 * process nor alter its log. What a peer may say *now* is decided where the message is handled.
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

/** Where a snapshot can end. The one that a restored cluster began with has term 0. */
function isPosition({ index, term }: LogStart): boolean {
  return isIndex(index) && index > 0 && isIndex(term);
}

/** Dense from the previous entry on, terms never falling and never past the sender's, and every membership can be applied. */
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
 * Why no correct member sends this message; `null` when one may. Who sends it does not matter here: a member that was away may
 * hear from a leader that joined meanwhile (section 4.1).
 */
export function problemWith(message: RaftMessage | SnapshotReceived, ownTerm: number): string | null {
  if (!isWellFormed(message)) return `a malformed ${message.type}`;
  if (message.term - ownTerm > maxTermStep) return `a term (${message.term}) far ahead of this member's`;
  return null;
}
