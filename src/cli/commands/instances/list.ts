import type { RegistryCalls } from '../../../client/calls/registry-calls.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { inAllEnvironments } from '../../options/command-client.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { addFilterOptions, type FilterFlags, filterFrom } from '../../options/filter-options.ts';
import { parseWholeNumber } from '../../options/flag-values.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import { noteCopyAge } from '../../terminal/copy-age.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { recordFormats, renderRecords } from '../../terminal/records.ts';

const downHint =
  'The status "down" selects removed instances, which are no longer registered. To see them, run "chora-manifest history --status down".\n';

interface ListFlags extends ConnectionFlags, FilterFlags {
  readonly limit?: string;
  readonly offset: string;
}

export function addListCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('list')
    .argument('[NAME...]', 'list only these services')
    .description(
      'Lists the registered instances, sorted by name and id. With several filters, all of them must match.',
    );
  addConnectionOptions(
    addFilterOptions(command)
      .option('--limit <COUNT>', 'show at most COUNT instances (default: all)')
      .option('--offset <COUNT>', 'skip the first COUNT instances', '0'),
    recordFormats,
  )
    .addExamples(`
  $ chora-manifest list
  $ chora-manifest list billing orchestrator --status serving
  $ chora-manifest list --tag core --version '^2.1' --metadata zone=b -o wide
  $ chora-manifest list --name bill -o name
  $ chora-manifest list billing --datacenter all

  The addresses of all services that depend on orchestrator:
  $ chora-manifest list --dependency orchestrator -o json | jq -r '.[].interfaces.REST'
`)
    .action((names: readonly string[], flags: ListFlags) => list(names, flags, io));
}

async function list(names: readonly string[], flags: ListFlags, io: CommandIo): Promise<void> {
  const limit = flags.limit === undefined ? Number.POSITIVE_INFINITY : parseWholeNumber(flags.limit, '--limit', 1);
  const offset = parseWholeNumber(flags.offset, '--offset', 0);
  const filter = inAllEnvironments(filterFrom(flags, names));
  const client = await clientFor(flags);
  const { records, total, copyAge } = await read(client.calls, filter, offset, limit);
  io.write(await renderRecords(records, flags.output, io.colour));
  noteCopyAge(io, copyAge);
  if (records.length === 0 && filter.status === 'down') return hint(io, downHint);
  if (records.length === 0) {
    hint(io, 'No matching instances.\n');
    return offset === 0 ? explainEmpty(client.calls, filter, io) : undefined;
  }
  const more = total - offset - records.length;
  if (records.length === limit && more > 0) {
    hint(io, `${more} more. Next page: --offset ${offset + records.length}\n`);
  }
}

async function explainEmpty(calls: RegistryCalls, filter: InstanceFilter, io: CommandIo): Promise<void> {
  if (filter.version === undefined && !(filter.services && io.isTerminal)) return;
  // The module is loaded on demand, because it imports the semver parser, which most runs of `list` do not need.
  const { exclusionsOf } = await import('./excluded-instances.ts');
  const { lines, preReleaseHint } = await exclusionsOf(calls, filter);
  for (const line of lines) hint(io, `  ${line}\n`);
  // Few users expect a version range to exclude pre-releases, so this hint is printed even without a terminal.
  if (preReleaseHint !== null) io.writeError(`hint: ${preReleaseHint}\n`);
}

interface Found {
  readonly records: readonly InstanceRecord[];
  readonly total: number;
  /** The greatest `copy_age` of all pages. */
  readonly copyAge: number | undefined;
}

/**
 * Reads pages until it has `limit` instances. Later pages use a cursor, because offsets shift as instances come and go.
 */
async function read(calls: RegistryCalls, filter: InstanceFilter, offset: number, limit: number): Promise<Found> {
  const page = (length: number) => ({ ...filter, limit: Math.min(maxLimit, limit - length) });
  const { value: first, copy_age: firstAge } = await calls.list({ ...page(0), ...(offset > 0 ? { offset } : {}) });
  let copyAge = firstAge;
  const records = [...first.instances];
  for (let cursor = first.next; cursor !== null && records.length < limit;) {
    const { value, copy_age } = await calls.list({ ...page(records.length), cursor });
    for (const record of value.instances) records.push(record);
    if (copy_age !== undefined) copyAge = Math.max(copyAge ?? 0, copy_age);
    cursor = value.next;
  }
  return { records, total: first.total, copyAge };
}
