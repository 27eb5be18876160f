import { isMembersNotFound } from '../../../client/calls/call-errors.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { formatLocalTime } from '../../../shared/base/text/formats.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { type CommandIo, hint, widthOf } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';

export const stateColours = { current: 'green', behind: 'yellow', stale: 'red' } as const;

const columns: readonly Column<SourceRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'KIND', value: ({ kind, remote }) => (remote ? `${kind} (remote)` : kind) },
  { title: 'STATE', value: ({ state }) => state, colour: ({ state }) => stateColours[state] ?? null },
  { title: 'INSTANCES', value: ({ instances }) => String(instances) },
  { title: 'SYNCED', value: ({ synced_at }) => (synced_at === null ? 'never' : formatLocalTime(synced_at)) },
  { title: 'HOLDER', value: ({ holder }) => holder ?? '-' },
];

/** Returns a warning for each source that lacks instances of its origin. */
export function omissionsOf(sources: readonly Pick<SourceRecord, 'name' | 'omitted'>[]): string {
  const lines = sources.flatMap(({ name, omitted }) => {
    if (!omitted) return [];
    const instances = omitted.count === 1 ? '1 instance' : `${omitted.count} instances`;
    return `${printable(`warning: ${name} omits ${instances}, such as ${omitted.example}`)}\n`;
  });
  return lines.join('');
}

export function addSourcesCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('sources')
    .argument('[delete]', 'remove a source and its instances')
    .argument('[NAME]', 'the source to remove')
    .usage('[options] [delete NAME]')
    .description(
      'Lists the sources. A source has the instances that a sync copies from another system. "sources delete NAME" ' +
        'removes a source with all its instances. Stop its syncs first.',
    );
  addConnectionOptions(command)
    .addExamples(`
  $ chora-manifest sources
  $ chora-manifest list --source prod-a
  $ chora-manifest sources delete prod-a
`)
    .action((action: string | undefined, name: string | undefined, flags: ConnectionFlags) => {
      if (action === undefined) return list(flags, io);
      if (action !== 'delete') {
        const advice = 'run "chora-manifest sources" to list the sources, or "chora-manifest sources delete NAME"';
        throw usageError(`unknown action '${action}'`, advice);
      }
      if (name === undefined) throw usageError("missing required argument 'NAME'");
      return remove(name, flags, io);
    });
}

async function list(flags: ConnectionFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const { value: sources } = await client.calls.sources.list().catch((error: unknown) => {
    throw isMembersNotFound(error) ? new CommandError(errorText(error)) : error;
  });
  const table =
    sources.length > 0 ? `${renderTable(columns, sources, io.colour, widthOf(io))}\n${omissionsOf(sources)}` : '';
  io.write((await renderData(sources, flags.output)) ?? table);
  if (sources.length === 0) hint(io, 'The registry has no sources. "chora-manifest sync" creates one.\n');
}

async function remove(name: string, flags: ConnectionFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const result = await client.calls.sources.delete({ name }).catch((error: unknown) => {
    if (!isMembersNotFound(error)) throw error;
    throw new CommandError(errorText(error), exitCodes.notFound, 'run "chora-manifest sources" to see the sources');
  });
  const instances = `${result.removed} ${result.removed === 1 ? 'instance' : 'instances'}`;
  io.write((await renderData(result, flags.output)) ?? `deleted ${printable(name)} with ${instances}\n`);
}
