import { hasOwnHeartbeats, isNotChecked, noneDeclared, notChecked } from '../../shared/model/checks/not-checked.ts';
import { distinctName } from '../../shared/model/consul/native-names.ts';
import { localDatacenter } from '../../shared/replicated/datacenters.ts';
import { minUpOf } from '../../shared/replicated/drains/min-up.ts';
import { isFurther } from '../../shared/replicated/environment-names.ts';
import { defaultWeight } from '../../shared/replicated/maintenance.ts';
import { nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import { isDefaultCheck, keysFromDefaults } from '../../shared/replicated/nodes/service-defaults.ts';
import { assumedEnvironment, type InstanceRecord } from '../../shared/replicated/records.ts';
import { checkProblem } from './checks.ts';
import { type Colour, type Column, type OutputFormat, printable, renderData, renderTable } from './output.ts';

/** Instances can be printed in these formats. The first format is the default. */
export const recordFormats: readonly OutputFormat[] = ['table', 'wide', 'json', 'yaml', 'name'];

const statusColours = new Map<string, Colour>([
  ['up', 'green'],
  ['unhealthy', 'red'],
  ['unknown', 'yellow'],
  ['missing', 'red'],
  ['down', 'dim'],
]);

/** @returns `null` for a status that this version does not know */
export function colourOfStatus(status: string): Colour | null {
  return statusColours.get(status) ?? null;
}

/**
 * Returns the word for the status of a whole service. The API calls a service `unhealthy` if no instance is up, but people
 * read `down` everywhere.
 */
export function serviceState(status: string): string {
  return status === 'unhealthy' ? 'down' : status;
}

/** Returns the word for the status of an instance. The API calls an instance `down` when it has left the registry. */
export function instanceState(status: string): string {
  return status === 'down' ? 'removed' : status;
}

const columns: readonly Column<InstanceRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'ID', value: ({ id }) => id },
  {
    title: 'STATUS',
    value: ({ status, presumed, draining }) =>
      [status, presumed && (presumed === 'unhealthy' ? 'presumed-unhealthy' : 'keeps-traffic'), draining && 'draining']
        .filter(Boolean)
        .join(),
    colour: ({ status, draining }) => (draining && status === 'up' ? 'yellow' : colourOfStatus(status)),
  },
  { title: 'VERSION', value: ({ version }) => version },
  { title: 'INTERFACES', value: ({ interfaces }) => interfacesIn(interfaces) },
  { title: 'TAGS', value: ({ metadata }) => listed(metadata?.tags) },
];

/** Returns the name in Consul's API if it has letters outside ASCII, of which the native name keeps nothing. */
export function lostNameOf({ consul_name = '' }: Pick<InstanceRecord, 'consul_name'>): string {
  return distinctName(consul_name) ? consul_name : '';
}

export const lostNameTitle = 'CONSUL NAME';

const environmentColumn: Column<InstanceRecord> = {
  title: 'ENVIRONMENT',
  value: ({ metadata }) => metadata?.environment ?? '',
};

const wideColumns: readonly Column<InstanceRecord>[] = [
  ...columns,
  environmentColumn,
  { title: 'REGION', value: ({ metadata }) => metadata?.region ?? '' },
  { title: 'OWNER', value: ({ metadata }) => metadata?.owner ?? '' },
  {
    title: 'DEPENDENCIES',
    value: (record) => listed(record.metadata?.dependencies) || (isNotChecked(record) ? noneDeclared : ''),
  },
  { title: 'REGISTERED', value: ({ registered_at }) => registered_at },
  { title: 'HEARTBEAT', value: (record) => (hasOwnHeartbeats(record) ? record.last_heartbeat : '-') },
  { title: 'LEASE', value: ({ lease_id }) => String(lease_id) },
  { title: 'WEIGHT', value: ({ weight = defaultWeight }) => String(weight) },
  { title: 'REVISION', value: ({ revision }) => String(revision) },
];

const permanentColumn: Column<InstanceRecord> = {
  title: 'PERMANENT',
  value: ({ permanent }) => (permanent ? 'yes' : 'no'),
};

const checksColumn: Column<InstanceRecord> = {
  title: 'CHECKS',
  value: (record) => checkProblem(record) || (isNotChecked(record) ? notChecked : ((record.checks && 'passing') ?? '')),
};

/** Lists what the host agent has added from its setting `service_defaults`, such as `check,min_up`. */
function listDefaults({ checks, metadata = {} }: InstanceRecord): string {
  return listed([...(checks?.some(isDefaultCheck) ? ['check'] : []), ...keysFromDefaults({ metadata })]);
}

const defaultsColumn: Column<InstanceRecord> = { title: 'FROM DEFAULTS', value: listDefaults };

const electionColumn: Column<InstanceRecord> = {
  title: 'ELECTION',
  value: ({ leader, candidate }) => (leader ? 'leader' : candidate ? 'candidate' : ''),
  colour: ({ leader }) => (leader ? 'bold' : null),
};

const nodeColumn: Column<InstanceRecord> = { title: 'NODE', value: (record) => nodeOf(record) ?? '' };

/** A read with `fields` can omit the metadata. */
const nodeOf = ({ metadata = {} }: InstanceRecord): string | undefined => nodeNameOf({ metadata });

const hasMinimum = ({ metadata }: InstanceRecord): boolean => metadata?.min_up !== undefined;

const minimumColumn: Column<InstanceRecord> = {
  title: 'MIN UP',
  value: (record) => (hasMinimum(record) ? String(minUpOf(record.metadata) ?? 'invalid') : ''),
};

const sourceColumn: Column<InstanceRecord> = { title: 'SOURCE', value: ({ source }) => source ?? '' };

/** The column `REGION` shows `metadata.region`, so the column for the cluster of an instance has the name of its filter. */
const datacenterColumn: Column<InstanceRecord> = {
  title: 'DATACENTER',
  value: ({ datacenter }) => datacenter ?? localDatacenter,
};

/** The narrow table shows the environments if one is a further environment, or if a service runs in several. */
function needsEnvironmentColumn(records: readonly InstanceRecord[]): boolean {
  const environmentOf = ({ metadata }: InstanceRecord) => metadata?.environment ?? assumedEnvironment;
  if (records.some((record) => isFurther(environmentOf(record)))) return true;
  const services = [...Map.groupBy(records, ({ name }) => name).values()];
  return services.some((instances) => new Set(instances.map(environmentOf)).size > 1);
}

/**
 * The columns for `permanent`, copies, sources, nodes, minimums, candidates, checks and defaults appear only if an instance has
 * a value for them. The source of a copy does not count, because it equals the region.
 */
function columnsFor(records: readonly InstanceRecord[], isWide: boolean): readonly Column<InstanceRecord>[] {
  return [
    ...(isWide ? wideColumns : columns),
    ...(records.some(lostNameOf) ? [{ title: lostNameTitle, value: lostNameOf }] : []),
    ...(!isWide && needsEnvironmentColumn(records) ? [environmentColumn] : []),
    ...(isWide && records.some(({ permanent }) => permanent) ? [permanentColumn] : []),
    ...(records.some(({ datacenter }) => datacenter) ? [datacenterColumn] : []),
    ...(records.some(({ source, datacenter }) => source && !datacenter) ? [sourceColumn] : []),
    ...(records.some((record) => nodeOf(record) !== undefined) ? [nodeColumn] : []),
    ...(records.some(hasMinimum) ? [minimumColumn] : []),
    ...(records.some(({ candidate }) => candidate) ? [electionColumn] : []),
    ...(records.some((record) => record.checks || isNotChecked(record)) ? [checksColumn] : []),
    ...(records.some(listDefaults) ? [defaultsColumn] : []),
  ];
}

export function interfacesIn(interfaces: InstanceRecord['interfaces']): string {
  return Object.entries(interfaces)
    .map(([type, address]) => `${type}=${address}`)
    .join(' ');
}

function listed(names: readonly string[] | undefined): string {
  return (names ?? []).join(',');
}

/** @param data the value to print as JSON or YAML, if it differs from `records`, such as a single record */
export async function renderRecords(
  records: readonly InstanceRecord[],
  format: OutputFormat,
  colour: boolean,
  data: unknown = records,
): Promise<string> {
  const rendered = await renderData(data, format);
  if (rendered !== null) return rendered;
  if (records.length === 0) return '';
  if (format === 'name') return records.map(({ name, id }) => `${printable(`${name}/${id}`)}\n`).join('');
  return `${renderTable(columnsFor(records, format === 'wide'), records, colour)}\n`;
}
