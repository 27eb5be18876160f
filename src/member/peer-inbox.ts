import type { NodeId } from '../consensus/raft/types.ts';
import { type PeerMessage, storedIndexOf } from '../consensus/transport/transport.ts';
import type { MemberContext } from './context/member-context.ts';
import { compareHistory, stopOnDifferentHistory } from './log/history-comparison.ts';
import type { Parts } from './parts.ts';

/** Checks whether a peer's message is accepted, and dispatches it to the part of the member that handles it. */
export function receive(
  context: MemberContext,
  parts: Parts,
  from: NodeId,
  incarnation: string,
  message: PeerMessage,
  machine: string,
): void {
  const { raft, state, facilities } = context;
  const { founding, localCluster, membership, proposals, replica, snapshots } = parts;
  if (message.type === 'introduction') {
    founding.receive(from, incarnation, message, machine);
    return;
  }
  if (message.type === 'member-report') founding.heardLevel(from, incarnation, message.featureLevel);
  if (!founding.admits(from, incarnation, message)) {
    // A member that still waits for its cluster accepts reports anyway, so that its status can show the running
    // members.
    if (message.type === 'member-report' && !founding.isFounded) localCluster.heard(from, message, machine);
    return;
  }
  if (founding.wouldBeMiscounted(from, incarnation, message)) return;
  switch (message.type) {
    case 'forward-commands':
      facilities.metrics.forwarded(message.commands.length);
      proposals.receive(from, message);
      break;
    case 'forward-rejected':
      replica.calls.rejected(message);
      break;
    case 'snapshot-chunk':
      snapshots.incoming.receiveChunk(from, message);
      break;
    case 'snapshot-ack':
      snapshots.outgoing.receiveAck(from, message);
      break;
    case 'member-report': {
      localCluster.heard(from, message, machine);
      parts.aligner.heard(from, message);
      replica.lag.heard(message, context.nowMs());
      // The index of a data directory that replaces a lost one is not recorded. If the lost directory returned, it
      // would be told that it had acknowledged these entries.
      if (!founding.isSuccessor(from, incarnation)) raft.reportApplied(from, storedIndexOf(message));
      const difference = compareHistory(raft.status(), state, message);
      if (difference) context.send(from, difference);
      break;
    }
    case 'operator-request':
      membership.request(message);
      break;
    case 'different-history':
      stopOnDifferentHistory(raft.status(), from, message);
      break;
    case 'history-request':
    case 'history-page':
      context.guard.run('history', () => parts.historyCopier?.receive(from, message));
      return;
    case 'confirm-checks':
    case 'checks-confirmed':
      parts.checks.confirmations.receive(from, message);
      return;
    case 'pre-vote-request':
    case 'vote-request':
      // A candidate that has not received the restored backup gets no vote, or the cluster could start without the
      // backup.
      if (message.lastLogIndex >= founding.firstIndex) raft.step(message);
      break;
    case 'pre-vote-response':
    case 'vote-response':
      parts.notes.voteReceived(message);
      raft.step(message);
      break;
    case 'heartbeat-response':
      if (message.served) parts.served.heard(from, message.served);
      else parts.served.forget(from);
      raft.step(message);
      break;
    default:
      raft.step(message);
  }
  replica.wake();
}

/**
 * Handles a message that the leader sends to itself, as a follower would send it to the leader or receive it: an
 * operator's request, or the rejection of a client's write.
 */
export function receiveOwn({ membership, replica }: Parts, message: PeerMessage): void {
  if (message.type === 'operator-request') membership.request(message);
  else if (message.type === 'forward-rejected') replica.calls.rejected(message);
}
