import { DifferentHistoryError } from '../../consensus/raft/data-loss.ts';
import type { NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import type { DifferentHistory, MemberReport } from '../../consensus/transport/transport.ts';
import type { RegistryState } from '../../state/registry/registry-state.ts';

/**
 * Two members can have different entries with the same index and term, after data directories were replaced by older
 * copies. The log cannot show that, so the leader compares what its followers have applied.
 * @returns the message for a follower with another history
 */
export function compareHistory(
  own: RaftStatus,
  state: RegistryState,
  { term, appliedIndex, fingerprint }: MemberReport,
): DifferentHistory | undefined {
  if (own.role !== 'leader' || term !== own.term) return;
  const ownFingerprint = state.fingerprintAt(appliedIndex) ?? fingerprint;
  // A leader's log holds everything that a member of its term can have applied.
  if (appliedIndex <= own.lastIndex && fingerprint === ownFingerprint) return;
  return { type: 'different-history', term, appliedIndex: own.appliedIndex };
}

/** @throws DifferentHistoryError if the message is from the current leader */
export function stopOnDifferentHistory(own: RaftStatus, from: NodeId, { term, appliedIndex }: DifferentHistory): void {
  if (own.leaderId === from && own.term === term) throw new DifferentHistoryError(from, own.appliedIndex, appliedIndex);
}
