import type { NodeId } from '../raft/types.ts';
import type { PeerMessage } from '../transport/transport.ts';
import type { MemberContext } from './context/member-context.ts';
import { compareHistory, stopOnDifferentHistory } from './log/history-comparison.ts';
import type { Parts } from './parts.ts';

/** Decides whether a message of another member counts, and gives it to the part that it is for. */
export function receive(
  context: MemberContext,
  parts: Parts,
  from: NodeId,
  incarnation: string,
  message: PeerMessage,
  machine: string,
): void {
  const { raft, state, environment } = context;
  const { founding, localCluster, membership, proposals, replica, snapshots } = parts;
  if (message.type === 'introduction') {
    founding.receive(from, incarnation, message, machine);
    return;
  }
  if (!founding.admits(from, incarnation)) {
    // The status of a member that waits shows who takes part.
    if (message.type === 'member-report' && !founding.isFounded) localCluster.heard(from, message, machine);
    return;
  }
  if (founding.wouldBeMiscounted(from, incarnation, message)) return;
  switch (message.type) {
    case 'forward-commands':
      environment.metrics.forwarded(message.commands.length);
      proposals.receive(from, message);
      break;
    case 'forward-rejected':
      replica.calls.rejected(message);
      break;
    case 'snapshot-chunk':
      snapshots.receiveChunk(from, message);
      break;
    case 'snapshot-ack':
      snapshots.receiveAck(from, message);
      break;
    case 'member-report': {
      localCluster.heard(from, message, machine);
      // Otherwise the lost directory, if it returns, is told that it has acknowledged these entries.
      if (!founding.isSuccessor(from, incarnation)) raft.reportApplied(from, message.appliedIndex);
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
      parts.historyCopier?.receive(from, message);
      return;
    case 'confirm-checks':
    case 'checks-confirmed':
      parts.checks.confirmations.receive(from, message);
      return;
    case 'pre-vote-request':
    case 'vote-request':
      // Otherwise members that have not received the backup could begin without it.
      if (message.lastLogIndex >= founding.firstIndex) raft.step(message);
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

/** A leader is also its own follower: it gets the requests of its operators, and the rejections of its clients' writes. */
export function receiveOwn({ membership, replica }: Parts, message: PeerMessage): void {
  if (message.type === 'operator-request') membership.request(message);
  else if (message.type === 'forward-rejected') replica.calls.rejected(message);
}
