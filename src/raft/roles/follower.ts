import { DifferentHistoryError } from '../data-loss.ts';
import type { RaftLog } from '../log.ts';
import type { MessageBody } from '../messages.ts';
import type { AppendRequest, LogStart, SnapshotMeta } from '../types.ts';

type AppendAnswer = Extract<MessageBody, { readonly type: 'append-response' }>;

/** "My log equals yours up to `index`": to be sent when that much is durable. */
export function acceptance(index: number): AppendAnswer {
  return { type: 'append-response', accepted: true, index, hintIndex: 0, hintTerm: 0 };
}

/** Whether this log has another entry at a position that is committed in both logs. */
export function differsAt(log: RaftLog, { index, term }: LogStart): boolean {
  return index <= log.commitIndex && (log.termAt(index) ?? term) !== term;
}

/**
 * Takes a leader's entries into a follower's log, or finds out where the two logs may agree (paper, section 5.3).
 * @throws DifferentHistoryError when the leader has other entries than were committed here
 */
export function takeAppend(log: RaftLog, request: AppendRequest): AppendAnswer {
  const { prevLogIndex, prevLogTerm, entries } = request;
  const differs =
    differsAt(log, { index: prevLogIndex, term: prevLogTerm }) ||
    (prevLogIndex < log.commitIndex && entries.some((entry) => differsAt(log, entry)));
  if (differs) throw new DifferentHistoryError(request.from, log.commitIndex, request.commitIndex);
  // All committed entries equal the leader's. Compacted ones cannot be compared (commit beyond verified prefix).
  if (prevLogIndex < log.commitIndex) return acceptance(log.commitIndex);
  if (log.termAt(prevLogIndex) !== prevLogTerm) return refusal(log, prevLogIndex, prevLogTerm);
  log.merge(entries);
  const verifiedIndex = prevLogIndex + entries.length;
  // Entries after the verified prefix may still be replaced (commit beyond verified prefix).
  log.commitTo(Math.min(request.commitIndex, verifiedIndex));
  return acceptance(verifiedIndex);
}

/** The hint skips every entry of a term that the leader cannot have there, and never goes behind what is committed. */
function refusal(log: RaftLog, prevLogIndex: number, prevLogTerm: number): AppendAnswer {
  const agreeIndex = log.lastIndexWithTermAtMost(Math.min(prevLogIndex, log.lastIndex), prevLogTerm);
  const hintIndex = Math.max(agreeIndex, log.commitIndex);
  return {
    type: 'append-response',
    accepted: false,
    index: prevLogIndex,
    hintIndex,
    hintTerm: log.knownTermAt(hintIndex),
  };
}

/**
 * What to do with a received snapshot:
 *
 * - `old`: the log is ahead of it, nothing is given up for it (stale snapshot)
 * - `known`: the log holds the very entry it ends with, so it only shows that this much is committed
 * - `install`: it replaces log, state and membership
 */
export function classifySnapshot(log: RaftLog, snapshot: SnapshotMeta): 'old' | 'known' | 'install' {
  if (snapshot.index <= log.commitIndex) return 'old';
  return log.termAt(snapshot.index) === snapshot.term ? 'known' : 'install';
}
