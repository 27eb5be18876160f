import { Argument, type Command } from 'commander';
import { problemWith } from '../../node/membership-keeper.ts';
import { refuseLossOfQuorum, takesPart } from '../../node/operator-requests.ts';
import { initialMembership } from '../../raft/membership.ts';
import type { CommandIo } from '../command-io.ts';
import { CommandError, exitCodes, exitCodesHelp } from '../exit-codes.ts';
import { bestOf, longestWaitMs, renderTolerance, viewsOf } from '../member-views.ts';
import { addOperatorOptions, callAsOperator, type OperatorFlags } from '../operator-call.ts';

const removed =
  'has left the cluster. You can stop it now.\n' +
  'If somebody else could have its machine or disk, see "Replace the secret" in docs/security.md.';

const actions = {
  remove: { method: 'DELETE', path: '/v1/cluster/members/', done: removed },
  lead: { method: 'PUT', path: '/v1/cluster/leader/', done: 'leads the cluster.' },
} as const;

type Action = keyof typeof actions;

export function addMemberCommand(program: Command, io: CommandIo): void {
  addOperatorOptions(
    program
      .command('member')
      .addArgument(new Argument('<ACTION>', 'what to do').choices(Object.keys(actions)))
      .argument('<NODE-ID>', 'the member, as in "chora-manifest status"')
      .summary('remove a member from the cluster, or let it lead')
      .description(
        'remove  removes a member for ever. The cluster keeps its data, and the member can be stopped afterwards\n' +
          'lead    lets a member lead, for example before maintenance of the current leader',
      ),
  )
    .option('--dry-run', 'with remove: change nothing, and show how many failures the cluster would tolerate')
    .addHelpText(
      'after',
      `
Examples:
  Replace node-2 by a new machine. Start the new one with "chora-manifest serve --join true" first:
  $ chora-manifest member remove node-2 --cluster-secret-file cluster-secret

  Restart the machine of the leader without a pause for writes:
  $ chora-manifest member lead node-3 --cluster-secret-file cluster-secret

The secret can also come from the variables of a member, or from its --config file.
With "chora-manifest dev", you need no options in its folder.
${exitCodesHelp}`,
    )
    .action(async (action: Action, member: string, flags: OperatorFlags & { readonly dryRun?: boolean }) => {
      if (flags.dryRun && action !== 'remove')
        throw new CommandError('--dry-run works only with remove', exitCodes.usage);
      if (flags.dryRun) return io.write(await effectOfRemoval(member, flags));
      const { method, path, done } = actions[action];
      await callAsOperator(flags, { method, path: `${path}${encodeURIComponent(member)}` });
      io.write(`${member} ${done}\n`);
    });
}

/** @throws CommandError, RegistryError if the removal would be refused */
async function effectOfRemoval(remove: string, flags: OperatorFlags): Promise<string> {
  const { members, failures_tolerated } = bestOf(await viewsOf(flags, longestWaitMs), flags.url);
  const idsOf = (isVoter: boolean) => members.flatMap(({ id, voter }) => (voter === isVoter ? id : []));
  const voters = idsOf(true);
  const problem = problemWith({ remove, lead: '' }, { ...initialMembership(voters), learners: idsOf(false) });
  if (problem !== null) throw new CommandError(problem, exitCodes.notFound);
  refuseLossOfQuorum(remove, members);
  const left = voters.filter((id) => id !== remove).length;
  const counts = members.some((member) => member.id === remove && member.voter && takesPart(member));
  const smallerMajority = Math.floor(voters.length / 2) - Math.floor(left / 2);
  const tolerated = Math.max(0, failures_tolerated - Number(counts) + smallerMajority);
  return `Without ${remove}: ${left} ${left === 1 ? 'voter' : 'voters'}, ${renderTolerance(tolerated)}. Nothing was changed.\n`;
}
