import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { Preview } from '../../../shared/model/dependencies.ts';
import { verdictText } from '../../../shared/model/verdict.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';

const columns: readonly Column<Preview>[] = [
  { title: 'PREVIEW', value: ({ environment }) => environment },
  { title: 'BASE', value: ({ base }) => base },
  {
    title: 'AGE',
    value: ({ since }) => formatDuration(Math.max(0, Date.now() - Date.parse(since)) / 1_000, 'compact'),
  },
  { title: 'OWN SERVICES', value: describeServices },
];

export function addPreviewsCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('previews')
    .description(
      'Lists the previews, the oldest first, with their base and the services that they run themselves. ' +
        'AGE is the time since the oldest instance of a preview registered.',
    );
  addConnectionOptions(command, ['table', 'json', 'yaml', 'name'])
    .addExamples(`
  $ chora-manifest previews
  $ chora-manifest previews --json | jq -r '.[] | select(.since < "2026-01-01") | .environment'
`)
    .action((flags: ConnectionFlags) => showPreviews(flags, io));
}

async function showPreviews(flags: ConnectionFlags, io: CommandIo): Promise<void> {
  const graph = await (await clientFor(flags)).dependencies();
  const previews = (graph.previews ?? []).toSorted((one, other) => Date.parse(one.since) - Date.parse(other.since));
  const data = await renderData(previews, flags.output);
  if (data !== null) io.write(data);
  else if (flags.output === 'name') io.write(previews.map(({ environment }) => `${printable(environment)}\n`).join(''));
  else if (previews.length > 0) io.write(`${renderTable(columns, previews, io.colour)}\n`);
  if (previews.length === 0) hint(io, 'No preview has an instance.\n');
}

function describeServices({ services }: Preview): string {
  return services
    .map(({ name, verdict }) => (verdict && verdict.state !== 'up' ? `${name} (${verdictText(verdict)})` : name))
    .join(', ');
}
