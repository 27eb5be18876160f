import { Option } from 'commander';
import { initialMembership } from '../../../consensus/raft/membership.ts';
import { parseAddress } from '../../../consensus/transport/address.ts';
import { problemWith } from '../../../member/membership/membership-keeper.ts';
import { refuseLossOfQuorum } from '../../../member/membership/operator-requests.ts';
import type { Invitation } from '../../../server/api/api-options.ts';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { shellWord } from '../../../shared/base/text/shell-word.ts';
import { names } from '../../../shared/model/advice/advice-text.ts';
import { keepsUp } from '../../../shared/model/advice/commit-ability.ts';
import { findingsOf, has } from '../../../shared/model/advice/findings.ts';
import { finding } from '../../../shared/model/advice/sentences.ts';
import { type MemberRole, memberRoles } from '../../../shared/model/member-role.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { optionsOnSameMachine } from '../../cluster/local-ports.ts';
import { drainMember, type MemberDrainFlags } from '../../cluster/member-drain.ts';
import {
  chooseBestView,
  isFromRemovedMember,
  maxWaitMs,
  renderRemoval,
  renderTolerance,
  type StatusView,
  survey,
  viewOf,
  viewsOf,
} from '../../cluster/member-views.ts';
import { listInvitations, revokeInvitation } from '../../cluster/open-invitations.ts';
import { askAsOperator, callAsOperator, operatorTokensOf } from '../../cluster/operator-call.ts';
import { addOperatorOptions, type OperatorFlags } from '../../cluster/operator-options.ts';
import { addSecretOptions } from '../../options/config-option.ts';
import { invitationFileNote } from '../../setup/invitation-note.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type OutputFormat, outputOption, renderData } from '../../terminal/output.ts';

interface InviteFlags extends OperatorFlags {
  readonly output: OutputFormat;
  readonly role?: MemberRole;
  readonly validMinutes: string;
}

const secretHelp = `The secret can also come from the variables of a member, or from its --config file.
With "chora-manifest dev", you need no options in its folder.
`;

const unknownEffect = '"chora-manifest status" shows how many failures the cluster tolerates now.';

const memberArgument = ['<NODE-ID>', 'the member, as in "chora-manifest status"'] as const;
const validOption = ['--valid-minutes <MINUTES>', 'how long the invitation can be used, at most a day', '60'] as const;

export function addMemberCommand(program: CommandWithHelp, io: CommandIo): void {
  const member = program
    .command('member')
    .description('Changes the members of the cluster while it runs.')
    .addExamples(`
  Add a member. This prints a command, which you run on the new machine:
  $ chora-manifest member invite --cluster-secret-file cluster-secret

  Replace node-2, whose machine is lost:
  $ chora-manifest member replace node-2 --cluster-secret-file cluster-secret

"chora-manifest status" lists the members.
"chora-manifest member COMMAND --help" shows the options of a command.
${secretHelp}`);
  const add = (name: string, summary: string, details: string, example: string) =>
    addOperatorOptions(member.command(name).summary(summary).description(details)).addExamples(
      `\n  $ chora-manifest member ${name} ${example}--cluster-secret-file cluster-secret\n\n${secretHelp}`,
    );

  add(
    'invite',
    'print the command that adds a new member',
    'Prints a "chora-manifest join" command. Run it on the new machine: the member receives all data, and votes afterwards. ' +
      'The command works once. A single member without a cluster secret creates one, and opens its peer port.',
    '',
  )
    .addOption(
      new Option('--role <ROLE>', 'a standby replaces a lost voter, and a replica never votes; default voter').choices(
        memberRoles,
      ),
    )
    .option(...validOption)
    .addOption(outputOption(['lines', 'json', 'yaml']))
    .action((flags: InviteFlags) => invite(undefined, flags, io));

  add(
    'replace',
    'print the command that replaces a member with a new member',
    'Prints a "chora-manifest join" command. Run it on the new machine: when the new member has all data, it takes the place ' +
      'of NODE-ID in one change. NODE-ID does not have to run.',
    'node-2 ',
  )
    .argument(...memberArgument)
    .option(...validOption)
    .addOption(outputOption(['lines', 'json', 'yaml']))
    .action((id: string, flags: InviteFlags) => invite(id, flags, io));

  add(
    'invitations',
    'list the open invitations',
    'Lists the invitations that can still be used. The command asks every member, and fails if a member does not respond.',
    '',
  )
    .addOption(outputOption(['table', 'json', 'yaml']))
    .action((flags: OperatorFlags & { readonly output: OutputFormat }) => listInvitations(flags, io));

  add('revoke', 'revoke an invitation', 'Revokes an invitation that has not been used yet.', '5f0c2a9e71b4 ')
    .argument('<ID>', 'the invitation, as in "chora-manifest member invitations"')
    .action((id: string, flags: OperatorFlags) => revokeInvitation(id, flags, io));

  add(
    'remove',
    'remove a member from the cluster',
    'Removes a member permanently. The command refuses if too few working members would remain. Stop the member afterwards.',
    'node-2 ',
  )
    .argument(...memberArgument)
    .option('--dry-run', 'change nothing, and show how many failures the cluster would tolerate')
    .action(async (id: string, flags: OperatorFlags & { readonly dryRun?: boolean }) => {
      const views = await viewsOf(flags, maxWaitMs);
      for (const { status } of views) if (status) refuseRemovalOfIntactVoter(id, status);
      if (flags.dryRun) return io.write(`${await effectOfRemoval(id, views, flags)} Nothing was changed.\n`);
      // The remaining failure tolerance is computed before the removal, because the removed member can be the only
      // address in --url. An error is ignored here, because the leader decides whether the removal is allowed.
      const effect = await effectOfRemoval(id, views, flags).catch(() => unknownEffect);
      const url = (await addressOfOther(id, views, flags)) ?? flags.url;
      await callAsOperator(
        { ...flags, url },
        { method: 'DELETE', path: `/v1/cluster/members/${encodeURIComponent(id)}` },
      );
      const isLost = views.some(
        ({ status }) => status?.leader && status.members.some((each) => each.id === id && !each.reachable),
      );
      io.write(`${renderRemoval(id, !isLost)}\n${(await hasLostOtherVoter(id, views)) ? unknownEffect : effect}\n`);
    });

  add(
    'drain',
    'prepare a member for maintenance',
    'The member hands over the leadership and reports that it is not ready, so load balancers use the other members. It still ' +
      'votes, and serves the clients that call it. A restart of the member ends the draining. The command ' +
      `refuses with exit code ${exitCodes.tooFewInstances} if the cluster needs the member, or if the member could not start again.`,
    'node-2 ',
  )
    .argument(...memberArgument)
    .option('--undo', 'end the draining')
    .option('--force', 'drain the member even if it must not be stopped')
    .action(async (id: string, flags: MemberDrainFlags) => {
      const views = await viewsOf(flags, maxWaitMs);
      io.write(await drainMember(id, findCluster(views, flags.url), views, flags));
    });

  add(
    'transfer-leader',
    'make a member the leader',
    'Hands the leadership to this member at once, without waiting for an election timeout.',
    'node-3 ',
  )
    .argument(...memberArgument)
    .action(async (id: string, flags: OperatorFlags) => {
      await callAsOperator(flags, { method: 'PUT', path: `/v1/cluster/leader/${encodeURIComponent(id)}` });
      io.write(`${id} leads the cluster.\n`);
    });

  addSecretOptions(member.command('token'))
    .summary('print the admin token, for REST and gRPC')
    .description(
      'Prints the token for backups and changes of the members over REST and gRPC. Send it as "Authorization: Bearer TOKEN". ' +
        'Protect it like the cluster secret.',
    )
    .addExamples(`\n  $ chora-manifest member token --cluster-secret-file cluster-secret\n\n${secretHelp}`)
    .action((flags: Omit<OperatorFlags, 'url'>) => {
      const [token] = operatorTokensOf(flags);
      if (!token) throw usageError('no cluster secret was found', 'add --cluster-secret-file');
      io.write(`${token}\n`);
    });
}

/** Creates an invitation. A script gets only the `join` command on standard output, so that it can run it. */
async function invite(replaces: string | undefined, flags: InviteFlags, io: CommandIo): Promise<void> {
  const minutes = Number(flags.validMinutes);
  if (!Number.isInteger(minutes) || minutes < 1 || minutes > 1_440) {
    throw usageError(`--valid-minutes must be from 1 to 1440, not "${flags.validMinutes}"`);
  }
  const body = { replaces, role: flags.role, valid_seconds: minutes * 60 };
  // The member to be replaced is asked last, because an invitation is valid only while the member that issued it runs.
  const invitation = await askAsOperator<Invitation>(
    flags,
    { method: 'POST', path: '/v1/cluster/invitations', body },
    replaces,
  );
  io.protectOutput?.();
  const data = await renderData(invitation, flags.output);
  if (data !== null) return io.write(data);
  const { id, token, address, node, expires_at, secret_file } = invitation;
  const isLocal = isLoopback(parseAddress(address).host);
  const cluster = isLocal ? (await viewsOf(flags, maxWaitMs)).find(({ status }) => status?.leader) : undefined;
  const options = isLocal ? ` ${await optionsOnSameMachine(node, cluster?.status ?? null)}` : '';
  const where = isLocal ? 'in another terminal on the machine of the cluster' : 'on the new machine';
  io.writeError(`To add ${node}${replaces ? ` in place of ${replaces}` : ''}, run this ${where}:\n\n`);
  io.write(`chora-manifest join ${shellWord(address)} ${token}${options}\n`);
  if (!isLocal) {
    const setup = `chora-manifest setup ${shellWord(address)}`;
    io.writeError('\nTo run the member as a systemd service, run this as root instead:\n\n');
    // The invitation never goes to standard error, which often ends up in a log.
    if (io.isTerminal) io.write(`${setup} ${token}\n`);
    else io.writeError(`${setup} INVITATION\n`);
    io.writeError(`\n${invitationFileNote}`);
  }
  io.writeError(
    `\nIt works once, until ${expires_at}, while the member at ${address} keeps running.\nKeep it secret: whoever runs it gets the cluster secret.\n`,
  );
  if (id) io.writeError(`To revoke it, run: chora-manifest member revoke ${id}\n`);
  if (isLocal)
    io.writeError('Other machines can join only if the members listen beyond loopback: see --host and --peer-host.\n');
  if (secret_file) {
    io.writeError(
      `The cluster has a secret now. Keep a copy, and add this to later commands: --cluster-secret-file ${shellWord(secret_file)}\n`,
    );
  }
}

/**
 * Returns the most reliable status among the responses.
 * @throws CommandError if only removed members responded, because their list of members is out of date
 */
function findCluster(views: readonly StatusView[], url: string): ClusterStatus {
  const status = chooseBestView(views, url);
  if (!isFromRemovedMember(status)) return status;
  throw new CommandError(
    `${status.node} was removed from the cluster`,
    exitCodes.unavailable,
    'give the address of another member in --url',
  );
}

/**
 * Finds the address of another member if only the leaving member responds in --url, because a member cannot confirm its
 * own removal.
 */
async function addressOfOther(
  leaving: string,
  views: readonly StatusView[],
  flags: OperatorFlags,
): Promise<string | undefined> {
  const [own, ...more] = views.flatMap(({ status }) => status ?? []);
  if (own?.node !== leaving || more.length > 0) return undefined;
  const { verified } = await survey(views, flags, maxWaitMs);
  return verified.find(({ status }) => status?.leader && status.node !== leaving)?.address;
}

/**
 * Whether another voter has left since `views` were read. If so, the failure tolerance that was computed before this
 * removal is too optimistic.
 */
async function hasLostOtherVoter(removed: string, views: readonly StatusView[]): Promise<boolean> {
  const asking = views.map(async ({ address, member, options, status: before }) => {
    if (!before?.leader || before.node === removed) return false;
    const { status: after } = await viewOf(address, member, options);
    const hasLeft = (id: string) => after?.members.every((each) => each.id !== id);
    return before.members.some(({ id, voter }) => voter && id !== removed && hasLeft(id));
  });
  return (await Promise.all(asking)).includes(true);
}

/**
 * Refuses to remove a voter with intact data if at least half of the remaining voters have lost data files. The leader
 * would allow the removal, because damaged members still vote until they restart.
 * @throws CommandError
 */
function refuseRemovalOfIntactVoter(remove: string, status: ClusterStatus): void {
  const voters = status.members.flatMap(({ id, voter }) => (voter ? id : []));
  const damaged = voters.filter((id) => has(findingsOf(status), 'missing-files', id));
  if (damaged.length === 0 || !voters.includes(remove) || damaged.includes(remove)) return;
  if (damaged.length * 2 < voters.length - 1) return;
  throw usageError(
    `The cluster needs the data of ${remove}: ${names(damaged)} could not start again.`,
    'first follow the advice of "chora-manifest status"',
  );
}

/**
 * Describes how many voters would remain after a removal, and how many failures the cluster would then tolerate.
 * @throws CommandError, RegistryError if the removal would be refused
 */
async function effectOfRemoval(remove: string, views: readonly StatusView[], flags: OperatorFlags): Promise<string> {
  const { members, failures_tolerated } = findCluster(views, flags.url);
  const idsOf = (isVoter: boolean) => members.flatMap(({ id, voter }) => (voter === isVoter ? id : []));
  const voters = idsOf(true);
  const problem = problemWith({ remove, lead: '' }, { ...initialMembership(voters), learners: idsOf(false) });
  if (problem !== null) throw new CommandError(problem, voters.includes(remove) ? exitCodes.usage : exitCodes.notFound);
  refuseLossOfQuorum(remove, members);
  const left = voters.filter((id) => id !== remove).length;
  const counts = members.some((member) => member.id === remove && member.voter && keepsUp(member));
  const smallerMajority = Math.floor(voters.length / 2) - Math.floor(left / 2);
  const tolerated = Math.max(0, failures_tolerated - Number(counts) + smallerMajority);
  const effect = `Without ${remove}: ${left} ${left === 1 ? 'voter' : 'voters'}, ${renderTolerance(tolerated, left)}.`;
  // The user is warned if the cluster would need drained voters, because their operators were told that they can stop
  // them.
  const drained = members.flatMap(({ id, voter, drained }) => (voter && drained && id !== remove ? id : []));
  return drained.length > tolerated ? `${effect} ${finding('drained-needed', drained, tolerated).message}` : effect;
}
