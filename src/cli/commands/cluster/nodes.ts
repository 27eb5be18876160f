import type { ManifestClient } from '../../../client/manifest-client.ts';
import { append } from '../../../shared/base/groups.ts';
import { allNodes, type NodeRecord, nodeOfRecord } from '../../../shared/model/nodes/node-records.ts';
import { oneOfEachProcess } from '../../../shared/model/nodes/process-records.ts';
import { refusedNames, refusedServicesOf } from '../../../shared/model/nodes/refused-services.ts';
import { nodeNameOf, standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';
import { colourOfStatus } from '../../terminal/records.ts';
import { addEnrolmentCommands } from './node-enrolment.ts';

interface ListedNode extends Omit<NodeRecord, 'isSilent'> {
  /** The number of instances that the node's agent has registered. */
  readonly services: number;
  /** The services that the members refuse to register, if there are any. */
  readonly refused?: readonly string[];
  /** Whether the node is drained, by an operator or by the maintenance of its agent. */
  readonly draining: boolean;
}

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
  const nodes = await readNodes(await clientFor(flags));
  const data = await renderData(nodes, flags.output);
  if (data !== null) io.write(data);
  else if (flags.output === 'name') io.write(nodes.map(({ name }) => `${printable(name)}\n`).join(''));
  else if (nodes.length > 0) io.write(`${renderTable(columns, nodes, io.colour)}\n`);
  if (nodes.length === 0) hint(io, 'No machine runs a host agent. "chora-manifest status" shows the members.\n');
}

async function readNodes(client: ManifestClient): Promise<readonly ListedNode[]> {
  const nodes = (await client.list(allNodes)).flatMap((record) => {
    const node = nodeOfRecord(record);
    const refused = refusedNames(refusedServicesOf(record));
    return node ? [{ ...node, ...(refused.length > 0 && { refused }), draining: record.draining === true }] : [];
  });
  if (nodes.length === 0) return [];
  const hosted = new Map<string, InstanceRecord[]>();
  for await (const record of client.instances()) {
    const node = nodeNameOf(record);
    if (node !== undefined && !standsForNodes(record.name)) append(hosted, node, record);
  }
  return nodes
    .map(({ isSilent: _, ...node }) => ({ ...node, services: oneOfEachProcess(hosted.get(node.name) ?? []).length }))
    .sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }));
}
