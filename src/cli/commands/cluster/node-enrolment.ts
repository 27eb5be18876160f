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
import { addOperatorOptions, askAsOperator, callAsOperator, type OperatorFlags } from '../../cluster/operator-call.ts';
import { readCa } from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import { addServiceRightOptions, type RightFlags, rightsIn, warnOfWriteToAll } from '../../options/right-flags.ts';
import { invitationFileNote } from '../../setup/invitation-note.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, type OutputFormat, outputOption, renderData, renderTable } from '../../terminal/output.ts';

type OutputFlags = OperatorFlags & { readonly output: OutputFormat };
type InviteFlags = OutputFlags & RightFlags & { readonly uses: string; readonly expires: string };

const path = '/v1/node-invitations';

const columns: readonly Column<NodeInvitationRecord>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'NODES', value: ({ nodes }) => nodes },
  { title: 'RIGHTS', value: rightsText },
  { title: 'USES LEFT', value: ({ uses_left }) => String(uses_left) },
  { title: 'EXPIRES', value: ({ expires_at }) => expires_at },
  { title: 'BY', value: ({ created_by }) => created_by },
];

/** Adds the subcommands of `nodes`, with which an admin lets hosts in and removes them. */
export function addEnrolmentCommands(nodes: CommandWithHelp, io: CommandIo): void {
  // Otherwise "nodes --url URL remove" would ignore the address, and could change another cluster.
  nodes.hook('preSubcommand', (_, subcommand) => {
    for (const [name, value] of Object.entries(nodes.opts())) {
      if (nodes.getOptionValueSource(name) === 'cli') subcommand.setOptionValueWithSource(name, value, 'cli');
    }
    // The hooks of `nodes` run too. With a default address, they would look for a member that no request needs.
    nodes.setOptionValueWithSource('url', nodes.getOptionValue('url'), 'implied');
  });
  const add = (name: string, summary: string, description: string, ...examples: readonly string[]) => {
    const lines = examples.map((words) => `  $ chora-manifest nodes ${name} ${words}`.trimEnd());
    return addOperatorOptions(nodes.command(name))
      .summary(summary)
      .description(`${description} It needs the cluster secret, or a token with the right "admin".`)
      .addExamples(`\n${lines.join('\n')}\n`);
  };
  const inviting = add(
    'invite',
    'print the command that enrols new hosts',
    'Creates an invitation, and prints the command to run on each new host. Each host gets a token for its own node, with the given rights.',
    'db-1 --write pg',
    "'web-*' --write web --uses 200 --expires 7d",
  )
    .argument('<PATTERN>', 'names that the hosts may take; * stands for any text')
    .option('--uses <NUMBER>', 'how many hosts can enrol', '1')
    .option('--expires <TIME>', 'the invitation expires after this time, such as 12h or 30d', '1h')
    .addOption(outputOption(['table', 'json', 'yaml']))
    .action((pattern: string, flags: InviteFlags) => invite(pattern, flags, io));
  addServiceRightOptions(inviting.optionsGroup('Rights:'));
  add(
    'invitations',
    'list the open invitations for hosts',
    'Lists the invitations that hosts can still use.',
    '',
    '--output json',
  )
    .addOption(outputOption(['table', 'json', 'yaml']))
    .action(async (flags: OutputFlags) => {
      const { invitations } = await askAsOperator<{ invitations: NodeInvitationRecord[] }>(flags, {
        method: 'GET',
        path,
      });
      io.write((await renderData(invitations, flags.output)) ?? `${renderTable(columns, invitations, io.colour)}\n`);
    });
  add(
    'revoke',
    'end an invitation for hosts',
    'Ends an invitation. The hosts that have used it keep their tokens.',
    '5f0c2a9e71b4',
  )
    .argument('<ID>', 'id from "nodes invitations"')
    .action(async (id: string, flags: OperatorFlags) => {
      await callAsOperator(flags, { method: 'DELETE', path: `${path}/${parseRequest(invitationId, id, 'ID')}` });
      io.write(`The invitation ${id} is revoked. The hosts that have used it keep their tokens.\n`);
    });
  add(
    'remove',
    'remove a dead node and its token',
    'Removes a node whose agent is silent or has left, with its instances and its tokens. A new host can then enrol with its name.',
    'db-1',
  )
    .argument('<NAME>', 'name of the node')
    .action(async (name: string, flags: OperatorFlags) => {
      const { deleted_tokens } = await askAsOperator<{ deleted_tokens: string[] }>(flags, {
        method: 'DELETE',
        path: `/v1/nodes/${parseRequest(nodeName, name, 'NAME')}`,
      });
      io.write(`The node ${name} is removed.\n`);
      for (const token of deleted_tokens) io.write(`The token ${token} is deleted.\n`);
    });
}

async function invite(nodes: string, flags: InviteFlags, io: CommandIo): Promise<void> {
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
