import { DifferentHistoryError } from '../data-loss.ts';
import type { RaftLog } from '../log.ts';
import type { MessageBody } from '../messages.ts';
import type { AppendRequest, LogStart, SnapshotMeta } from '../types.ts';

type AppendAnswer = Extract<MessageBody, { readonly type: 'append-response' }>;

/**
 * Builds the response that this log matches the leader's up to `index`. Send it only when those entries are durable.
 */
export function acceptance(index: number): AppendAnswer {
  return { type: 'append-response', accepted: true, index, hintIndex: 0, hintTerm: 0 };
}

/**
 * Whether this log has committed an entry with another term at the given position, which the leader has committed too.
 */
export function differsAt(log: RaftLog, { index, term }: LogStart): boolean {
  return index <= log.commitIndex && (log.termAt(index) ?? term) !== term;
}

/**
 * Appends a leader's entries to a follower's log, or rejects them with a hint where the two logs may agree (paper,
 * section 5.3).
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

/**
 * Builds a rejection. Its hint skips entries whose terms the leader cannot have there, but is never below the commit
 * index.
 */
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
 * Decides what to do with a received snapshot:
 *
 * - `old`: its entries are already committed here, so it is ignored (stale snapshot)
 * - `known`: the log contains its last entry, so it only advances the commit index
 * - `install`: it replaces the log, the state and the membership
 */
export function classifySnapshot(log: RaftLog, snapshot: SnapshotMeta): 'old' | 'known' | 'install' {
  if (snapshot.index <= log.commitIndex) return 'old';
  return log.termAt(snapshot.index) === snapshot.term ? 'known' : 'install';
}
