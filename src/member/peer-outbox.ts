import { memberIds } from '../consensus/raft/membership.ts';
import type { NodeId } from '../consensus/raft/types.ts';
import type { PeerMessage } from '../consensus/transport/transport.ts';
import type { MemberContext } from './context/member-context.ts';
import type { Parts } from './parts.ts';
import { receiveOwn } from './peer-inbox.ts';

/** Sends a message to a peer, or hands it to this member itself. It adds what the Raft core does not know. */
export function send(context: MemberContext, parts: Parts, to: NodeId, message: PeerMessage): boolean {
  if (context.failure || !parts.founding.maySend(to, message)) return false;
  if (message.type === 'heartbeat-response' && parts.replica.calls.isKeepingUp) {
    const { servedMs, cleanMs } = context.scheduler.backlog;
    Object.assign(message, { served: { servedMs, cleanMs } });
  }
  if (message.type === 'vote-response' || message.type === 'pre-vote-response')
    Object.assign(message, { leaderlessMs: parts.notes.leaderlessMs });
  // Waking a follower costs more than a write. So a new commit index waits for the next message, unless a client of
  // that follower is waiting for it.
  const mayWait = message.type === 'append-request' && message.commitOnly && !parts.proposals.hasWriters(to);
  if (to !== context.settings.nodeId) return context.facilities.transport.send(to, message, mayWait);
  receiveOwn(parts, message);
  return true;
}

export function sendReport(context: MemberContext, parts: Parts): void {
  const { localCluster, aligner } = parts;
  const hasMajorityRosters = context.guard.run('roster', () => aligner.hasMajority);
  const report = { ...localCluster.reportForPeers(), hasMajorityRosters };
  for (const peer of listPeers(context)) send(context, parts, peer, report);
}

/**
 * Returns the members that get this member's reports. They include configured members that do not take part yet, so
 * that their status can show who does.
 */
export function listPeers(context: MemberContext): NodeId[] {
  const { membership, leaderId } = context.standing;
  const everybody = new Set([...memberIds(membership), ...context.settings.initialVoters]);
  // The leader must get the report to compare the logs, even if an old copy of a data directory does not list it as a
  // member.
  if (leaderId !== null) everybody.add(leaderId);
  everybody.delete(context.settings.nodeId);
  return [...everybody];
}
