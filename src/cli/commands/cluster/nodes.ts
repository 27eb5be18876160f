import type { ListedNode } from '../../../shared/model/nodes/listed-nodes.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';
import { colourOfStatus } from '../../terminal/records.ts';
import { addEnrolmentCommands } from './node-enrolment.ts';

const columns: readonly Column<ListedNode>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'ADDRESS', value: ({ address }) => address },
  {
    title: 'STATUS',
    value: ({ status, maintenance, draining }) =>
      draining ? `${status},${maintenance ? 'maintenance' : 'draining'}` : status,
    colour: ({ status, draining }) => (draining && status === 'up' ? 'yellow' : colourOfStatus(status)),
  },
  {
    title: 'SERVICES',
    value: ({ services, refused }) => `${services}${refused ? ` (refused: ${refused.join(', ')})` : ''}`,
  },
  { title: 'VERSION', value: ({ version, external }) => (external ? 'external' : version) },
];

export function addNodesCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('nodes')
    .description(
      'Lists the nodes, with the number of instances that each agent has registered. A node is unhealthy if its agent has ' +
        'stopped sending heartbeats, or if a check of the node fails. "chora-manifest status" says which of the two, and shows ' +
        'the members of the cluster.',
    );
  addConnectionOptions(command, ['table', 'json', 'yaml', 'name'])
    .addExamples(`
  $ chora-manifest nodes
  $ chora-manifest nodes --json | jq -r '.[] | select(.status != "up") | .name'
`)
    .action((flags: ConnectionFlags) => showNodes(flags, io));
  addEnrolmentCommands(command, io);
}

async function showNodes(flags: ConnectionFlags, io: CommandIo): Promise<void> {
  const nodes = await (await clientFor(flags)).calls.nodes();
  const data = await renderData(nodes, flags.output);
  if (data !== null) io.write(data);
  else if (flags.output === 'name') io.write(nodes.map(({ name }) => `${printable(name)}\n`).join(''));
  else if (nodes.length > 0) io.write(`${renderTable(columns, nodes, io.colour)}\n`);
  if (nodes.length === 0) hint(io, 'No machine runs a host agent. "chora-manifest status" shows the members.\n');
}
