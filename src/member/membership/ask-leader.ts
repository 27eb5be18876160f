import type { OperatorRequest } from '../../consensus/transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';

/** Sends a request to the leader, which may be this member. The request is dropped if there is no leader. */
export function askLeader(context: MemberContext, request: Partial<OperatorRequest>): void {
  const { leaderId } = context.standing;
  if (leaderId !== null)
    context.send(leaderId, { type: 'operator-request', remove: '', lead: '', join: null, ...request });
  context.wake();
}
