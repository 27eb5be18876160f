import type { OperatorService } from '../api-options.ts';
import { ofMember, parseInvitationRequest } from '../operator-requests.ts';
import { type CallContext, unary } from './calls.ts';
import type { Implementation } from './protocol/grpc-server.ts';

/** The fields of all its requests. A number or text that is not set is 0 or empty in a message. */
interface AdminRequest {
  readonly member?: string;
  readonly undo?: boolean;
  readonly replaces?: string;
  readonly role?: string;
  readonly valid_seconds?: number;
}

/** `manifest.v1.Admin`. The admin token is checked when a call arrives. */
export function adminImplementation(context: CallContext): Implementation {
  const method = (name: string, respond: (operations: OperatorService, request: AdminRequest) => Promise<unknown>) =>
    unary<AdminRequest, object>(
      context,
      { name, admission: 'other' },
      async (request) => (await respond(ofMember(context.operations), request)) ?? {},
    );
  return {
    InviteMember: method('InviteMember', (operations, { replaces, role, valid_seconds }) =>
      operations.invite(
        parseInvitationRequest({
          replaces: replaces || undefined,
          role,
          valid_seconds: valid_seconds || undefined,
        }),
      ),
    ),
    RemoveMember: method('RemoveMember', (operations, { member = '' }) => operations.removeMember(member)),
    DrainMember: method('DrainMember', (operations, { member = '', undo }) => operations.drainMember(member, !undo)),
    TransferLeader: method('TransferLeader', (operations, { member = '' }) => operations.moveLeadership(member)),
  };
}
