import { caIn } from '../../../client/calls/member.ts';
import { splitCertificates } from '../../../shared/base/trust.ts';
import type {
  CreatedNodeInvitation,
  NodeInvitationRecord,
} from '../../../shared/model/access/node-invitation-service.ts';
import { rightsText } from '../../../shared/model/access/token-service.ts';
import {
  invitationId,
  maxInvitationSeconds,
  nodeName,
  parseNodeInvitationRequest,
} from '../../../shared/replicated/validation/node-invitation-request.ts';
import { parseRequest } from '../../../shared/replicated/validation/token-request.ts';
import { askAsOperator, callAsOperator } from '../../cluster/operator-call.ts';
import type { OperatorFlags } from '../../cluster/operator-options.ts';
import { readCa } from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import { type RightFlags, rightsIn, warnOfWriteToAll } from '../../options/right-flags.ts';
import { invitationFileNote } from '../../setup/invitation-note.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import { type Column, type OutputFormat, renderData, renderTable } from '../../terminal/output.ts';

export type OutputFlags = OperatorFlags & { readonly output: OutputFormat };
export type InviteFlags = OutputFlags & RightFlags & { readonly uses: string; readonly expires: string };

const path = '/v1/node-invitations';

const columns: readonly Column<NodeInvitationRecord>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'NODES', value: ({ nodes }) => nodes },
  { title: 'RIGHTS', value: rightsText },
  { title: 'USES LEFT', value: ({ uses_left }) => String(uses_left) },
  { title: 'EXPIRES', value: ({ expires_at }) => expires_at },
  { title: 'BY', value: ({ created_by }) => created_by },
];

export async function listInvitations(flags: OutputFlags, io: CommandIo): Promise<void> {
  const { invitations } = await askAsOperator<{ invitations: NodeInvitationRecord[] }>(flags, {
    method: 'GET',
    path,
  });
  io.write((await renderData(invitations, flags.output)) ?? `${renderTable(columns, invitations, io.colour)}\n`);
}

export async function revoke(id: string, flags: OperatorFlags, io: CommandIo): Promise<void> {
  await callAsOperator(flags, { method: 'DELETE', path: `${path}/${parseRequest(invitationId, id, 'ID')}` });
  io.write(`The invitation ${id} is revoked. The hosts that have used it keep their tokens.\n`);
}

export async function remove(name: string, flags: OperatorFlags, io: CommandIo): Promise<void> {
  const { deleted_tokens } = await askAsOperator<{ deleted_tokens: string[] }>(flags, {
    method: 'DELETE',
    path: `/v1/nodes/${parseRequest(nodeName, name, 'NAME')}`,
  });
  io.write(`The node ${name} is removed.\n`);
  for (const token of deleted_tokens) io.write(`The token ${token} is deleted.\n`);
}

export async function invite(nodes: string, flags: InviteFlags, io: CommandIo): Promise<void> {
  const { write, environments, read_services, read_keys, write_keys } = rightsIn(flags);
  const valid_seconds = Math.ceil(parseDurationMs(flags.expires, '--expires', maxInvitationSeconds * 1_000) / 1_000);
  // A member with the operator's own certificate does not know its CA, so the hosts get the CA from --ca.
  const certificates = splitCertificates(caIn(readCa({ ca: flags.ca })) ?? '');
  const ca = certificates.map((certificate) => `${certificate}\n`).join('') || undefined;
  const rights = { write, environments, read_services, read_keys, write_keys };
  const body = { nodes, ...rights, uses: Number(flags.uses), valid_seconds, ca };
  parseNodeInvitationRequest(body);
  const created = await askAsOperator<CreatedNodeInvitation>(flags, { method: 'POST', path, body }).catch(
    (error: unknown) => {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.notFound) throw error;
      throw new CommandError('a gateway cannot invite hosts', exitCodes.failure, 'give --url the address of a member');
    },
  );
  warnOfWriteToAll(created, io);
  const { id, address, invitation, uses_left, expires_at } = created;
  const data = await renderData(created, flags.output);
  io.protectOutput?.();
  if (data === null) {
    const hosts = uses_left === 1 ? 'one host' : `up to ${uses_left} hosts`;
    io.writeError(
      `Created the invitation ${id} (${rightsText(created)}). Before ${expires_at}, run this as root on ${hosts} named ${nodes}:\n`,
    );
  }
  // A shell takes the brackets of an IPv6 address for a pattern.
  io.write(data ?? `chora-manifest setup ${address.startsWith('[') ? `'${address}'` : address} ${invitation}\n`);
  if (data === null) io.writeError(invitationFileNote);
}
