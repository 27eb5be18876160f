import type { ManifestClient } from '../../../client/manifest-client.ts';
import { drainedNodeOf } from '../../../shared/model/drains/drained-node.ts';
import type { AnyWatchEvent, WatchedRecord } from '../../../shared/model/results.ts';
import { isForcedDrain } from '../../../shared/replicated/drains/forced.ts';
import { minUpOf } from '../../../shared/replicated/drains/min-up.ts';
import { inAllEnvironments } from '../../options/command-client.ts';
import { addConnectionOptions, type ConnectionFlags, lastingClientFor } from '../../options/connection-options.ts';
import { addChangeFilterOptions, changeFilterFrom, type FilterFlags } from '../../options/filter-options.ts';
import { parseWholeNumber } from '../../options/flag-values.ts';
import { checkReason } from '../../terminal/checks.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Colour, paint, printable, toJson } from '../../terminal/output.ts';
import { colourOfStatus, instanceState, interfacesIn } from '../../terminal/records.ts';
import { watchStopSignals } from '../../terminal/stop-signals.ts';

interface WatchFlags extends ConnectionFlags, FilterFlags {
  readonly initial?: boolean;
  readonly clusterEvents?: boolean;
  readonly from?: string;
}

export function addWatchCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('watch')
    .argument('[NAME...]', 'watch only these services')
    .description(
      'Shows each change of the matching instances until you press Ctrl+C. If a member fails, the watch continues at another ' +
        'member: every change is shown exactly once. If the registry has no leader yet, the command waits for it. It ends if ' +
        'all addresses refuse connections until --timeout is over.',
    );
  addConnectionOptions(
    addChangeFilterOptions(command)
      .option('--initial', 'show the matching instances first')
      .option('--cluster-events', 'also show the events of the registry itself, such as a new leader')
      .option('--from <REVISION>', 'show the changes after this revision first'),
    ['lines', 'json'],
  )
    .addExamples(`
  $ chora-manifest watch
  $ chora-manifest watch billing orchestrator --initial

  Print the id of each instance that becomes unhealthy:
  $ chora-manifest watch --status unhealthy -o json | jq -r 'select(.record.matches != false) | .record.id'

Output for scripts (not a terminal):
  REVISION EVENT NAME/ID STATUS VERSION CHANGED-FIELDS
  If a check does not pass, # and the reason follow. The end of a drain has "# no longer drains".
  With -o json, each line is an object: {"event", "revision", "record"}

Events:
  registered, updated, status, deregistered, expired
  current     an instance that existed before (--initial)
  synced      all existing instances were shown; changes follow
  compacted   old changes are no longer stored; all existing instances follow
  cluster     an event of the registry itself (--cluster-events); its text follows #, and JSON has it in "cluster_event"

An instance that no longer matches the filters is shown once more, with "matches": false.
`)
    .action((names: readonly string[], flags: WatchFlags) => watch(names, flags, io));
}

async function watch(names: readonly string[], flags: WatchFlags, io: CommandIo): Promise<void> {
  const from = flags.from === undefined ? undefined : parseWholeNumber(flags.from, '--from', 0);
  const query = {
    ...inAllEnvironments(changeFilterFrom(flags, names)),
    from,
    initial: flags.initial,
    cluster_events: flags.clusterEvents,
  };
  const client = await lastingClientFor(flags);
  const end = new AbortController();
  void watchStopSignals(io.signals).first.then(() => {
    io.ignoreStalledReader?.();
    end.abort();
  });
  io.watchReader(() => end.abort());
  hint(io, 'Watching. Press Ctrl+C to stop.\n');
  let isInterrupted = false;
  const onInterrupted = ({ message }: Error) => {
    if (!isInterrupted) io.writeError(`watch interrupted, reconnecting: ${message}\n`);
    isInterrupted = true;
  };
  for await (const event of client.watch(query, { signal: end.signal, onInterrupted, waitsForLeader: true })) {
    if (isInterrupted) io.writeError('watch continues\n');
    isInterrupted = false;
    if (event.type === 'progress') continue;
    if (event.type === 'compacted' && from !== undefined && from > event.revision) {
      hint(io, `The registry is at revision ${event.revision}, before ${from}. All existing instances follow.\n`);
    }
    const note = flags.output !== 'json' && 'record' in event ? await drainNoteOf(client, event.record) : '';
    io.write(render(event, flags, io, note));
  }
}

/**
 * Describes the drain of a node, the end of a drain, or a forced drain with its caller. Only the history has reasons and
 * callers, so it is read for each drain of an instance that declares a minimum. The watch goes on without the note if that
 * read fails.
 */
async function drainNoteOf(client: ManifestClient, record: WatchedRecord): Promise<string> {
  const { name, revision, draining, changed, datacenter } = record;
  const node = drainedNodeOf(record);
  if (node !== undefined) return `the node ${node} ${draining ? 'drains' : 'no longer drains'}`;
  if (!changed?.includes('draining')) return '';
  if (!draining) return ['no longer drains', checkReason(record)].filter(Boolean).join('; ');
  if (datacenter || !minUpOf(record.metadata)) return '';
  const query = { services: [name], before: revision + 1, limit: 1 };
  const page = await client.calls.history(query, { timeoutMs: 1_000 }).catch(() => null);
  const change = page?.value.changes.find((each) => each.revision === revision);
  return change && isForcedDrain(change.reason) ? `${change.reason}${change.actor ? `, by ${change.actor}` : ''}` : '';
}

function render(event: AnyWatchEvent, { output }: WatchFlags, io: CommandIo, note: string): string {
  if (output === 'json') {
    if (event.type === 'cluster') {
      return `${toJson({ event: event.type, revision: event.revision, cluster_event: event.event })}\n`;
    }
    const { type, ...rest } = event;
    return `${toJson({ event: type, ...rest })}\n`;
  }
  return io.isTerminal
    ? terminalLine(event, new Date().toTimeString().slice(0, 8), io.colour, note)
    : plainLine(event, note);
}

/**
 * Formats an event for scripts as `REVISION EVENT NAME/ID STATUS VERSION CHANGED-FIELDS`, with `-` for a missing value.
 */
function plainLine(event: AnyWatchEvent, note: string): string {
  const revision = 'revision' in event ? event.revision : '-';
  if (event.type === 'cluster') return `${revision} cluster - - - - # ${printable(event.event.text)}\n`;
  if (!('record' in event)) return `${revision} ${event.type} - - - -\n`;
  const { name, id, status, version, changed, matches }: WatchedRecord = event.record;
  const parts = [revision, event.type, `${name}/${id}`, status, version, changed?.join(',') || '-'];
  if (matches === false) parts.push('no-longer-matches');
  const reason = note || reasonIn(event);
  if (reason) parts.push('#', reason);
  return `${printable(parts.join(' '))}\n`;
}

/** Describes the failing check. The result is empty if all checks pass, and for a deregistration, which no check causes. */
function reasonIn({ type, record }: Extract<AnyWatchEvent, { record: unknown }>): string {
  return type === 'deregistered' ? '' : checkReason(record);
}

const eventColours: Readonly<Record<AnyWatchEvent['type'], Colour | null>> = {
  registered: 'green',
  updated: 'bold',
  status: null,
  deregistered: 'dim',
  expired: 'red',
  current: 'dim',
  synced: 'dim',
  compacted: 'yellow',
  progress: null,
  cluster: 'yellow',
};

const longestType = Math.max(...Object.keys(eventColours).map((type) => type.length));

function terminalLine(event: AnyWatchEvent, time: string, colour: boolean, note: string): string {
  const type = paint(event.type.padEnd(longestType), eventColours[event.type], colour);
  return `${paint(time, 'dim', colour)}  ${type}  ${describe(event, colour, note)}\n`;
}

function describe(event: AnyWatchEvent, colour: boolean, note: string): string {
  if (event.type === 'cluster') return printable(event.event.text);
  if (event.type === 'compacted' && event.new_cluster) return 'this is a new cluster; all existing instances follow';
  if (event.type === 'compacted') return 'old changes are no longer stored; all existing instances follow';
  if (!('record' in event)) return `these are all instances at revision ${event.revision}; changes follow`;
  const record: WatchedRecord = event.record;
  const { status, version, changed = [], matches } = record;
  const parts = [
    paint(printable(`${record.name}/${record.id}`), 'bold', colour),
    paint(printable(instanceState(status)), colourOfStatus(status), colour),
  ];
  if (event.type === 'updated') parts.push(printable(version), printable(`changed: ${changed.join(', ')}`));
  if (event.type === 'registered' || event.type === 'current') {
    parts.push(printable(version), printable(interfacesIn(record.interfaces)));
  }
  if (record.datacenter) parts.push(printable(`(in ${record.datacenter})`));
  if (record.leader) parts.push('(leader)');
  if (matches === false) parts.push('(no longer matches)');
  const reason = note || reasonIn(event);
  if (reason) parts.push(printable(reason));
  return parts.join('  ');
}
