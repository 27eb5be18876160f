import { formatLocalTime } from '../../shared/base/text/formats.ts';
import { disturbances } from '../../shared/model/causes/disturbances.ts';
import { commonDifferences } from '../../shared/model/differences.ts';
import { drainedNodeOf } from '../../shared/model/drains/drained-node.ts';
import type { PastChange } from '../../shared/model/history.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import { readReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { localDatacenter } from '../../shared/replicated/datacenters.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import { agentCheckId, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import { checkReason } from './checks.ts';
import { type CommandIo, widthOf } from './command-io.ts';
import { type Column, renderTable } from './output.ts';
import { colourOfStatus, instanceState, interfacesIn } from './records.ts';

/** A row shows a change of an instance, or an event of the registry itself. */
type Row = PastChange | ClusterEvent;

const isChange = (row: Row): row is PastChange => 'record' in row;

const commonColumns: readonly Column<Row>[] = [
  {
    title: 'EVENT',
    value: (row) => (isChange(row) || row.service ? row.type : 'cluster'),
    colour: (row) => (isChange(row) ? colourOfStatus(row.record.status) : 'yellow'),
  },
  { title: 'NAME', value: (row) => (isChange(row) ? row.record.name : (row.service ?? '-')) },
  { title: 'ID', value: (row) => (isChange(row) ? whatChanged(row) : '-') },
  { title: 'BY', value: (row) => row.actor || '-' },
  { title: 'CHANGES', value: (row) => (isChange(row) ? changesIn(row) : row.text) },
];

const columns: readonly Column<Row>[] = [{ title: 'TIME', value: ({ at }) => formatLocalTime(at) }, ...commonColumns];

const wideColumns: readonly Column<Row>[] = [
  { title: 'TIME', value: ({ at }) => at },
  { title: 'REVISION', value: (row) => (isChange(row) ? String(row.revision) : '-') },
  ...commonColumns,
];

const datacenterColumn: Column<Row> = {
  title: 'DATACENTER',
  value: (row) => (isChange(row) && row.record.datacenter) || localDatacenter,
};

/** The drain of a node is one change for the instances of all environments. */
const environmentColumn: Column<Row> = {
  title: 'ENVIRONMENT',
  value: (row) =>
    (isChange(row) ? !drainedNodeOf(row.record) && row.record.metadata.environment : row.environment) || '-',
};

/** Renders changes and events in one table, the latest first. Both lists must have that order, too. */
export function renderHistory(
  changes: readonly PastChange[],
  events: readonly ClusterEvent[],
  isWide: boolean,
  io: CommandIo,
): string {
  // An event happened after the change that has the same revision. The sort is stable, so the event stays above it.
  const rows = [...events, ...changes].sort((a, b) => b.revision - a.revision);
  if (rows.length === 0) return '';
  const usual = isWide ? wideColumns : columns;
  // The column `CHANGES` has free text, so it stays the last one.
  const shown = usual.toSpliced(
    -1,
    0,
    ...(changes.some(({ record }) => isPreview(record.metadata.environment)) ? [environmentColumn] : []),
    ...(changes.some(({ record }) => record.datacenter) ? [datacenterColumn] : []),
  );
  return `${renderTable(shown, rows, io.colour, isWide ? undefined : widthOf(io))}\n`;
}

/** A change that happens more than this time after an event is not attributed to the event. */
const aftermathMs = 120_000;

/** Selects the events that were soon followed by a change that nobody requested, such as `up → unknown`. */
export function eventsBehind(changes: readonly PastChange[], events: readonly ClusterEvent[]): readonly ClusterEvent[] {
  const observed = changes.filter(({ type }) => type === 'status' || type === 'expired');
  return events.filter(
    (event) =>
      disturbances.has(event.type) &&
      observed.some(
        ({ revision, first_at }) =>
          revision > event.revision && Date.parse(first_at) - Date.parse(event.at) <= aftermathMs,
      ),
  );
}

function whatChanged({ count, instances, record }: PastChange): string {
  const node = drainedNodeOf(record);
  if (node !== undefined && instances > 1) return `node ${node}, ${instances} instances`;
  if (instances > 1) return `${instances} instances`;
  return count > 1 ? `${record.id}, ${count} times` : record.id;
}

/** Describes the values that a change replaced, and its reason. For a new instance, describes its version and interfaces. */
function changesIn(change: PastChange): string {
  const { version, interfaces } = change.record;
  if (change.before === null) return change.count === 1 ? `${version} ${interfacesIn(interfaces)}` : version;
  // The status and the reason already say what the check of a node's agent would show.
  const ofAgent = nodeNameOf(change.record) !== undefined && change.type === 'status' && `checks.${agentCheckId}`;
  const differences = commonDifferences(change).filter(({ field }) => field !== ofAgent);
  const parts = differences.map(({ field, before, after }) => {
    const [earlier, later] = [before || '-', after || '-'].map((text) =>
      field === 'status' ? instanceState(text) : text,
    );
    return `${field}: ${earlier} → ${later}`;
  });
  const reason = reasonOf(change);
  // The reason is omitted if it only repeats the result of a check that the differences show.
  const check = checkIn(reason);
  const isRepeated = check !== undefined && differences.some(({ field }) => field === `checks.${check}`);
  const text = [...parts, isRepeated ? '' : reason].filter(Boolean).join(', ');
  // The output of a script often has several lines.
  return text.replace(/[\t\r\n]+/g, ' ');
}

/** Returns the id of the check that a reason is about. */
function checkIn(text: string): string | undefined {
  const reason = readReason(text);
  return reason && 'check' in reason ? reason.check : undefined;
}

/** A stored change can lack a reason, so the failing check is also taken from the record. */
function reasonOf({ reason, type, count, record }: PastChange): string {
  const isGroup = count > 1;
  // The instances of a group can have different outputs of the same check.
  if (reason) return isGroup && record.checks && checkIn(reason) ? `latest: ${reason}` : reason;
  const problem = type === 'expired' || (isGroup && record.changed?.includes('checks')) ? checkReason(record) : '';
  return problem && `${isGroup ? 'latest: ' : ''}${problem}`;
}
