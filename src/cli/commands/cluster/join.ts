import type { Command } from 'commander';
import { isInvitation } from '../../../consensus/transport/tls/invitations.ts';
import { warningsOf } from '../../../server/config/describe-options.ts';
import { isHostAndPort } from '../../../server/config/option-schemas.ts';
import { type OptionSpec, variableOf } from '../../../server/config/option-table.ts';
import type { MemberOptions } from '../../../server/config/options.ts';
import { adviseOnBrackets } from '../../../shared/base/text/brackets.ts';
import { shellWord } from '../../../shared/base/text/shell-word.ts';
import { logAfterJoining, showJoining } from '../../cluster/join-progress.ts';
import { flagOf } from '../../options/member-flags.ts';
import { clientTokenVariables, ignoredTokenText } from '../../serve/client-token.ts';
import { certificateNote, InvitedMember, type JoinFlags, joinOptions } from '../../serve/invited-member.ts';
import { runMember } from '../../serve/run-member.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';

const commonFlags = ['node-id', 'data-dir', 'host', 'rest-port', 'grpc-port', 'peer-port', 'dns-port'];

export function addJoinCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('join')
    .argument('<ADDRESS>', 'HOST:PORT of the peer port of the member that issued the invitation')
    .argument('<INVITATION>', 'from "chora-manifest member invite" or "chora-manifest member replace"')
    .description(
      'Joins a cluster and runs the new member until SIGTERM or Ctrl+C. The member gets its name, the cluster secret and the ' +
        'inherited options from the cluster, and stores them in its data directory. To restart the member, run the same command again.',
    )
    .option(
      '--peer-address <HOST:PORT>',
      'address at which the other members reach this member, if it is behind NAT or has a host name',
    );
  for (const spec of joinOptions) {
    const flag = flagOf({ ...spec, ...defaultsOfJoin[spec.name] });
    command.addOption(flag.hideHelp(!commonFlags.includes(spec.name)));
  }
  command
    .addHelpText(
      'after',
      `
You can also use the other options of "chora-manifest serve", except --config
and those that the invitation decides, such as --peers.

Examples:
  Run the command that "chora-manifest member invite" prints, and add your own options:
  $ chora-manifest join 10.0.0.1:8503 mjt_… --data-dir /var/lib/manifest

  Start the same member later, without the invitation:
  $ chora-manifest serve --config /var/lib/manifest/options.json

Exit codes:
  0 stopped   1 could not join or start, or failed   2 invalid options`,
    )
    .action((address: string, invitation: string, flags: JoinFlags) => joinAndServe(address, invitation, flags, io));
}

const defaultsOfJoin: Readonly<Record<string, Partial<OptionSpec>>> = {
  'node-id': { fallback: 'the next free one, such as node-4' },
  'dns-port': {
    description: 'port for DNS over UDP and TCP',
    fallback: 'as in the cluster, or a free port if that port is taken',
  },
  host: { fallback: 'the address from which this machine reaches the cluster' },
};

async function joinAndServe(address: string, invitation: string, flags: JoinFlags, io: CommandIo): Promise<void> {
  for (const each of [address, flags.peerAddress ?? address]) {
    if (!isHostAndPort(each))
      throw usageError(`"${each}" must be HOST:PORT, such as 10.0.0.1:8503${adviseOnBrackets(each)}`);
  }
  if (!isInvitation(invitation)) {
    throw usageError('this is not a complete invitation', 'copy the whole command again');
  }
  const show = (line: string) => io.writeError(`${line}\n`);
  for (const variable of clientTokenVariables(process.env)) {
    show(`note: ${ignoredTokenText(variable)}.`);
    delete process.env[variable];
  }
  const invited = new InvitedMember(flags);
  const { config } = invited;
  // The variable is removed, because `join` stores the token in a file, and a member refuses a token that is given both
  // ways.
  delete process.env[variableOf('auth-token')];
  const notes = await invited.accept(address, invitation);
  if (notes !== null) {
    show(
      `The invitation was accepted. To restart this member, repeat this command, or run: chora-manifest serve --config ${shellWord(config)}`,
    );
    for (const note of notes) show(note);
  }
  let { isJoining } = invited;
  const quietLog = (stored: MemberOptions) => {
    for (const warning of warningsOf(stored)) show(`warning: ${warning}`);
    if (isJoining && stored.tls === 'auto' && !stored.tlsCert) show(certificateNote);
    return logAfterJoining(() => isJoining, show);
  };
  const report: Parameters<typeof runMember>[1] = ({ member }, stored) => {
    if (!isJoining) return;
    // An error in the progress report is only printed, because it does not stop the member from joining.
    showJoining(member, stored, show)
      .then(() => invited.joined())
      .catch((error: Error) => show(`Cannot show the progress (${error.message}). See "chora-manifest status".`))
      .finally(() => {
        isJoining = false;
      });
  };
  await runMember({ ...flags, config }, report, isJoining && io.isTerminal ? quietLog : undefined);
}
