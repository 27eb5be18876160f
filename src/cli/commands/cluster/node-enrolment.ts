import { addOperatorOptions, type OperatorFlags } from '../../cluster/operator-options.ts';
import { addServiceRightOptions } from '../../options/right-flags.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { outputOption } from '../../terminal/output.ts';
import type { InviteFlags, OutputFlags } from './node-enrolment-actions.ts';

/** The actions are loaded on demand, because they need schemas and a member's options, which the plain `nodes` does not. */
const actions = () => import('./node-enrolment-actions.ts');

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
    .action(async (pattern: string, flags: InviteFlags) => (await actions()).invite(pattern, flags, io));
  addServiceRightOptions(inviting.optionsGroup('Rights:'));
  add(
    'invitations',
    'list the open invitations for hosts',
    'Lists the invitations that hosts can still use.',
    '',
    '--output json',
  )
    .addOption(outputOption(['table', 'json', 'yaml']))
    .action(async (flags: OutputFlags) => (await actions()).listInvitations(flags, io));
  add(
    'revoke',
    'end an invitation for hosts',
    'Ends an invitation. The hosts that have used it keep their tokens.',
    '5f0c2a9e71b4',
  )
    .argument('<ID>', 'id from "nodes invitations"')
    .action(async (id: string, flags: OperatorFlags) => (await actions()).revoke(id, flags, io));
  add(
    'remove',
    'remove a dead node and its token',
    'Removes a node whose agent is silent or has left, with its instances and its tokens. A new host can then enrol with its name.',
    'db-1',
  )
    .argument('<NAME>', 'name of the node')
    .action(async (name: string, flags: OperatorFlags) => (await actions()).remove(name, flags, io));
}
