import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { addFilterOptions, type FilterFlags, filterFrom } from '../../options/filter-options.ts';
import { parseWholeNumber } from '../../options/flag-values.ts';
import { type CommandIo, hint, widthOf } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';
import { interfacesIn } from '../../terminal/records.ts';

interface SearchFlags extends ConnectionFlags, FilterFlags {
  readonly limit: string;
}

const columns: readonly Column<InstanceRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'VERSION', value: ({ version }) => version },
  { title: 'INTERFACES', value: ({ interfaces }) => interfacesIn(interfaces) },
  { title: 'DESCRIPTION', value: ({ metadata }) => metadata?.description ?? '' },
];

export function addSearchCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('search')
    .argument('<TASK...>', 'what you want to do, in a few words')
    .description(
      'Finds services by their names, descriptions, tags and tools, and shows the best match first. It shows one instance of ' +
        'each service, and only services that are up.',
    );
  addConnectionOptions(
    addFilterOptions(command, ['interface', 'version', 'environment']).option(
      '--limit <COUNT>',
      'show at most COUNT services',
      '10',
    ),
    ['table', 'json', 'yaml', 'name'],
  )
    .addExamples(`
  $ chora-manifest search send an invoice
  $ chora-manifest search "resize images" --interface MCP --limit 3
`)
    .action((words: readonly string[], flags: SearchFlags) => search(words.join(' '), flags, io));
}

async function search(task: string, flags: SearchFlags, io: CommandIo): Promise<void> {
  const { interface: type, version, environment } = filterFrom(flags);
  const query = { task, interface: type, version, environment, limit: parseWholeNumber(flags.limit, '--limit', 1) };
  const client = await clientFor(flags);
  const { value: found } = await client.calls.capabilities(query);
  io.write((await renderData(found, flags.output)) ?? render(found, flags.output === 'name', io));
  if (found.length > 0) return;
  hint(io, 'No service that is up fits this task. Try other words, or run "chora-manifest services".\n');
}

function render(found: readonly InstanceRecord[], onlyNames: boolean, io: CommandIo): string {
  if (found.length === 0) return '';
  if (onlyNames) return found.map(({ name }) => `${printable(name)}\n`).join('');
  return `${renderTable(columns, found, io.colour, widthOf(io))}\n`;
}
