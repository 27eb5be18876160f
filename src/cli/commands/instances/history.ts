import { Option } from 'commander';
import { isBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import type { HistoryPage, HistoryQuery, PastChange } from '../../../shared/model/history.ts';
import { changeTypes, maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { ChangeType } from '../../../shared/replicated/records.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { addChangeFilterOptions, changeFilterFrom, type FilterFlags } from '../../options/filter-options.ts';
import { collect, parseWholeNumber } from '../../options/flag-values.ts';
import { parseTimeMs, timeExamples } from '../../options/points-in-time.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { eventsBehind, renderHistory } from '../../terminal/history-table.ts';
import { renderData } from '../../terminal/output.ts';

const defaultLimit = 50;

interface HistoryFlags extends ConnectionFlags, FilterFlags {
  readonly since?: string;
  readonly until?: string;
  readonly type?: readonly ChangeType[];
  readonly grouped?: boolean;
  readonly limit?: string;
  readonly stale?: boolean;
  readonly clusterEvents?: boolean;
}

export function addHistoryCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('history')
    .argument('[NAME...]', 'show only these services')
    .description(
      'Shows past changes of the matching instances, the latest first. The registry keeps them for 30 days by default. ' +
        'The table also shows events of the registry itself, such as a restart; with a filter, it shows only the events that explain a change. ' +
        'A terminal shows local times; a pipe and -o wide get UTC and the revisions.',
    );
  addConnectionOptions(
    addChangeFilterOptions(command)
      .option('--since <TIME>', `show only changes from this time on, such as ${timeExamples}`)
      .option('--until <TIME>', 'show only changes before this time; takes the same values as --since')
      // `collect` replaces the parser of `choices`, which keeps only one value. The registry validates the values
      // instead.
      .addOption(
        new Option('--type <TYPE>', 'this type of change; can be repeated').choices(changeTypes).argParser(collect),
      )
      .option('--grouped', 'combine equal changes of one service')
      .option(
        '--cluster-events',
        'show all events of the registry itself; JSON and YAML then have "changes" and "cluster_events"',
      )
      .option('--no-cluster-events', 'show no events of the registry itself')
      .option('--stale', 'also works while the registry has no leader; the latest changes can be missing')
      .option('--limit <COUNT>', `show at most COUNT changes (default: ${defaultLimit}, or all with --since)`),
    ['table', 'wide', 'json', 'yaml'],
  )
    .addExamples(`
  $ chora-manifest history
  $ chora-manifest history billing --since 2h --grouped

  The hour before an outage:
  $ chora-manifest history --since "yesterday 22:30" --until "yesterday 23:30"

  The instances that stopped without deregistering in the last 24 hours:
  $ chora-manifest history --since 24h --type expired -o json | jq -r '.[].record.id'

"chora-manifest why NAME" explains an outage in a few lines.
`)
    .action((names: readonly string[], flags: HistoryFlags) => history(names, flags, io));
}

async function history(names: readonly string[], flags: HistoryFlags, io: CommandIo): Promise<void> {
  const sinceMs = flags.since === undefined ? 0 : parseTimeMs(flags.since, '--since');
  const since = flags.since === undefined ? undefined : new Date(sinceMs).toISOString();
  const until = flags.until === undefined ? undefined : new Date(parseTimeMs(flags.until, '--until')).toISOString();
  if (since && until && since >= until) throw usageError('--since must be earlier than --until');
  const unlimited = flags.since === undefined ? defaultLimit : Number.POSITIVE_INFINITY;
  const limit = flags.limit === undefined ? unlimited : parseWholeNumber(flags.limit, '--limit', 1);
  const filter = { ...changeFilterFrom(flags, names), types: flags.type };
  const isTable = flags.output === 'table' || flags.output === 'wide';
  const cluster_events = (flags.clusterEvents ?? isTable) || undefined;
  const query = { ...filter, since, until, grouped: flags.grouped, cluster_events };
  const client = await clientFor(flags);
  const consistency = flags.stale ? 'stale' : undefined;
  const readPage = (page: HistoryQuery) => client.history({ ...query, ...page }, { consistency });
  const { changes, events, hasOlder, reachedAt } = await read(readPage, sinceMs, limit).catch((error: unknown) => {
    // A table has the events of the registry itself by default, but a limited reader may not read them.
    if (flags.clusterEvents || !cluster_events || !isBeyondReadLimit(error)) throw error;
    return read((page) => readPage({ ...page, cluster_events: undefined }), sinceMs, limit);
  });
  const data = await renderData(cluster_events ? { changes, cluster_events: events } : changes, flags.output);
  // The member has applied only these three filters to the events that name a service.
  const isOfServices = !isFiltered({ ...filter, name: undefined, services: undefined, environment: undefined });
  const behind = eventsBehind(changes, events);
  const related = events.filter((event) => (event.service ? isOfServices : behind.includes(event)));
  const shown = flags.clusterEvents || !isFiltered(filter) ? events : related;
  // Scripts read the columns by position, so a pipe always gets all of them.
  io.write(data ?? renderHistory(changes, shown, flags.output === 'wide' || !io.isTerminal, io));
  if (changes.length === 0) hint(io, 'No matching changes.\n');
  if (hasOlder) hint(io, 'There are older changes. Show more with --limit COUNT.\n');
  else if (Date.parse(reachedAt) > sinceMs && (io.isTerminal || since || (until && reachedAt >= until))) {
    // Scripts also get this note if the requested period begins before the stored history, because they would otherwise
    // take the result as complete.
    io.writeError(`The history begins at ${reachedAt}.\n`);
  }
}

function isFiltered({ metadata = {}, ...others }: HistoryQuery): boolean {
  return [...Object.values(metadata), ...Object.values(others)].some((value) => value !== undefined);
}

interface Found {
  readonly changes: readonly PastChange[];
  readonly events: readonly ClusterEvent[];
  /** Whether `limit` cut off older changes. */
  readonly hasOlder: boolean;
  /** All changes after this time were searched. */
  readonly reachedAt: string;
}

async function read(
  readPage: (page: HistoryQuery) => Promise<HistoryPage>,
  sinceMs: number,
  limit: number,
): Promise<Found> {
  const changes: PastChange[] = [];
  // An event at the boundary of two pages can be on both.
  const events = new Map<number, ClusterEvent>();
  for (let before: number | undefined; ;) {
    const page = await readPage({ before, limit: Math.min(maxLimit, limit - changes.length) });
    for (const change of page.changes) changes.push(change);
    for (const event of page.cluster_events ?? []) events.set(event.number, event);
    const isComplete = page.next === null || Date.parse(page.searched_back_to) < sinceMs;
    if (isComplete || changes.length >= limit)
      return { changes, events: [...events.values()], hasOlder: !isComplete, reachedAt: page.searched_back_to };
    before = page.next;
  }
}
