import type { Command } from 'commander';
import { isEveryInterface } from '../../../server/config/addresses.ts';
import { isHostAndPort } from '../../../server/config/option-schemas.ts';
import { adviseOnBrackets, adviseOnBracketsOfHost } from '../../../shared/base/text/brackets.ts';
import { flagOf } from '../../options/member-flags.ts';
import { type JoinFlags, joinOptions } from '../../serve/invited-member.ts';
import { judgeHosts } from '../../serve/listening-hosts.ts';
import { enrolHost } from '../../setup/enrol-host.ts';
import { isHostInvitation } from '../../setup/enrolment.ts';
import { foundCluster } from '../../setup/found-cluster.ts';
import { givenInvitation } from '../../setup/given-invitation.ts';
import { joinCluster } from '../../setup/join-cluster.ts';
import { restoreCluster } from '../../setup/restore-cluster.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, exitCodesHelp, usageError } from '../../terminal/exit-codes.ts';

type SetupFlags = JoinFlags & {
  readonly host?: string;
  readonly peerHost?: string;
  readonly members?: string;
  readonly invitationFile?: string;
  readonly restore?: string;
  readonly clusterSecretFile?: string;
};

export function addSetupCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('setup')
    .argument('[ADDRESS]', 'HOST:PORT of a member, as printed with the invitation')
    .argument('[INVITATION]', 'from the first "setup", "member invite", "member replace" or "nodes invite"')
    // The action counts the arguments, so that no error quotes an invitation.
    .allowExcessArguments()
    .description(
      'Founds a secured cluster, restores a lost one, or uses an invitation to add this machine as a member or as a host with an agent. The command ' +
        'writes the files, enables the systemd unit, and waits until it serves. Without systemd, it prints the command to run. ' +
        'You can repeat it after a failure. It never overwrites data, or a configuration that it did not write.',
    )
    .option('--host <ADDRESS>', 'address at which other machines reach this member; required to found a cluster')
    .option('--members <COUNT>', 'number of members of a new cluster: 1, 3, 5 or 7; default 3')
    .option(
      '--restore <BACKUP>',
      'begin with a backup, a folder of backups, or the data directory of a surviving member',
    )
    .option('--cluster-secret-file <FILE>', 'with --restore: your copy of the cluster secret')
    .option('--invitation-file <FILE>', 'file with the invitation, or with the whole printed command')
    .option('--peer-address <HOST:PORT>', 'address of an invited member for the other members, if it is behind NAT');
  for (const spec of joinOptions) {
    if (spec.name !== 'host' && spec.name !== 'data-dir') command.addOption(flagOf(spec).hideHelp());
  }
  command
    .addHelpText(
      'after',
      `
A member also takes the options of "chora-manifest join", except --data-dir.

Examples:
  Found a cluster. This prints the commands for the other two members:
  $ chora-manifest setup --host 10.0.0.1

  Add this machine as a member:
  $ chora-manifest setup 10.0.0.1:8503 mjt_…

  Bring back a cluster that has lost all its data. This prints the commands for the other members:
  $ chora-manifest setup --restore /var/backups/manifest --cluster-secret-file cluster-secret

  Move the member of this machine to a new address:
  $ chora-manifest setup --host 10.0.0.9

  Run a host agent here, with the saved output of "chora-manifest nodes invite":
  $ chora-manifest setup --invitation-file invitation.txt
${exitCodesHelp}`,
    )
    .action(() =>
      setUp(command.args, command.opts<SetupFlags>(), io).catch((error: NodeJS.ErrnoException) => {
        if (!error.syscall) throw error;
        throw new CommandError(error.message, exitCodes.failure, 'correct that, and repeat this command');
      }),
    );
}

async function setUp(args: readonly string[], all: SetupFlags, io: CommandIo): Promise<void> {
  const { members, invitationFile, restore, ...flags } = all;
  const environmentOfShell = process.env.MANIFEST_ENVIRONMENT;
  // The unit will not see the variables of this shell, which may even belong to another cluster.
  for (const name of Object.keys(process.env)) if (name.startsWith('MANIFEST_')) delete process.env[name];

  const isInvited = args.length > 0 || invitationFile !== undefined;
  if (!isInvited && members !== undefined && !/^[1357]$/.test(members))
    throw usageError('--members must be 1, 3, 5 or 7');
  const count = members === undefined ? undefined : Number(members);
  if (restore !== undefined) {
    if (isInvited || flags.peerAddress) {
      throw usageError(
        '--restore takes no invitation and no --peer-address',
        'restore on only one machine, and run the commands that it prints on the others',
      );
    }
    if (flags.host && isEveryInterface(flags.host) && !flags.restAddress)
      throw usageError(`--host ${flags.host} also needs --rest-address, at which other machines reach this member`);
    await checkAddresses(flags, io);
    return restoreCluster(restore, flags, count, io);
  }
  if (flags.clusterSecretFile) throw usageError('--cluster-secret-file is only for --restore', 'omit it');
  if (!isInvited) {
    if (!flags.host || (isEveryInterface(flags.host) && !flags.restAddress)) {
      throw usageError(
        'a new cluster needs the address at which other machines reach this machine, such as --host 10.0.0.1',
        'to add this machine to a cluster instead, run the command that "member invite" or "nodes invite" prints',
      );
    }
    await checkAddresses(flags, io);
    return foundCluster(flags, count, io);
  }
  const given = givenInvitation(args, invitationFile);
  if (members !== undefined) throw usageError('--members is only for a new cluster', 'omit it');
  if (isHostInvitation(given.invitation)) {
    if (Object.keys(flags).length === 0) return enrolHost(given, io, environmentOfShell);
    throw usageError(
      'this invitation is for a host, which takes no options of a member',
      "put the agent's settings, such as node_name or advertise_addr, into a file in /etc/consul.d",
    );
  }
  await checkAddresses(flags, io);
  return joinCluster(given, flags, io);
}

/** @throws CommandError */
async function checkAddresses({ host, peerHost, peerAddress }: SetupFlags, io: CommandIo): Promise<void> {
  if (peerAddress !== undefined && !isHostAndPort(peerAddress)) {
    throw usageError(`--peer-address must be HOST:PORT, such as 10.0.0.2:8503${adviseOnBrackets(peerAddress)}`);
  }
  for (const [option, given = ''] of Object.entries({ '--host': host, '--peer-host': peerHost })) {
    const advice = adviseOnBracketsOfHost(given);
    if (advice) throw usageError(`${option} must be an address or a host name${advice}`);
  }
  const warnings = await judgeHosts({ host, peerHost }, ['unresolved', 'loopback', 'temporary']);
  for (const warning of warnings) io.writeError(`warning: ${warning}\n`);
}
