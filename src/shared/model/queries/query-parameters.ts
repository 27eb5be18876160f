import { invalidParameter, RegistryError } from '../../replicated/errors.ts';
import type { InstanceFilter } from '../../replicated/queries/catalog-queries.ts';
import type { ChangeType } from '../../replicated/records.ts';
import type { HistoryQuery } from '../history.ts';
import type { ClusterWatchQuery, ListQuery } from '../service.ts';

/** A page of a list or of the history has at most this many entries. */
export const maxLimit = 1_000;

/** A search returns at most this many hits. */
export const maxSearchLimit = 100;

/** A filter names at most this many services. */
export const maxServices = 256;

/**
 * All filters, keyed by the name of their query parameter. The REST API, its reference, the clients and the command
 * line use this table. `filter-help.ts` has their flags and help texts, and `query-schemas.ts` validates the values.
 * `Filter` in `proto/manifest/v1/registry.proto` must have the same filters.
 */
export const filterParameters = {
  status: { field: 'status' },
  tag: { field: 'tags' },
  environment: { field: 'environment' },
  include_environment: { field: 'include_environment' },
  dependency: { field: 'dependency' },
  interface: { field: 'interface' },
  instance_id: { field: 'instance_id' },
  version: { field: 'version' },
  region: { field: 'metadata' },
  owner: { field: 'metadata' },
  'metadata.KEY': { field: 'metadata' },
  leader: { field: 'leader' },
  source: { field: 'source' },
  datacenter: { field: 'datacenter' },
  service: { field: 'services' },
  name: { field: 'name' },
} as const satisfies Readonly<Record<string, { readonly field: keyof InstanceFilter }>>;

export type FilterParameter = keyof typeof filterParameters;

// A new filter fails to compile here until it has its parameter.
null as unknown as keyof InstanceFilter satisfies (typeof filterParameters)[FilterParameter]['field'];

/**
 * These filters select services. All other filters select instances, so they also apply to the lookup of a single
 * service.
 */
export const serviceFilters = ['service', 'name'] as const satisfies readonly FilterParameter[];

export const instanceFilters = (Object.keys(filterParameters) as FilterParameter[]).filter(
  (name) => !serviceFilters.some((other) => other === name),
);

/** These metadata keys have a query parameter of their own, in addition to `metadata.KEY`. */
export const metadataParameters: readonly string[] = instanceFilters.filter(
  (name) => filterParameters[name].field === 'metadata' && name !== 'metadata.KEY',
);

/**
 * The filters that the catalog of services accepts. A filter on instances, such as `tag`, selects the services that
 * have a matching instance. `status` is compared with the status of the whole service.
 */
export const catalogFilters = [
  ...serviceFilters,
  'status',
  'tag',
  'interface',
  'environment',
  'version',
  'region',
  'owner',
  'datacenter',
] as const satisfies readonly FilterParameter[];

/** Types of changes that the history can be filtered by. */
export const changeTypes = [
  'registered',
  'updated',
  'status',
  'deregistered',
  'expired',
] as const satisfies readonly ChangeType[];

type Query = ListQuery & ClusterWatchQuery & HistoryQuery;

const parameterOf: ReadonlyMap<string, string> = new Map<keyof Query, string>([
  ...Object.entries(filterParameters).map(([parameter, { field }]) => [field, parameter] as const),
  ...(
    ['limit', 'offset', 'cursor', 'from', 'initial', 'since', 'until', 'before', 'grouped', 'cluster_events'] as const
  ).map((name) => [name, name] as const),
  ['types', 'type'],
  ['failures', 'failures'],
  ['consul', 'consul'],
  ['progress', 'progress'],
]);

/**
 * Checks at run time that a query from a caller of the client has only known fields, with values of the right types.
 * Otherwise REST and gRPC would ignore some wrong values, or each fail in a different way.
 * @throws RegistryError `invalid_parameter`
 */
export function checkFilters(query: Query): void {
  for (const [field, value] of Object.entries(query)) {
    if (parameterOf.has(field)) {
      const expected = value === undefined ? null : expectedInstead(field as keyof Query, value);
      if (expected === null) continue;
      throw invalidParameter(field, `"${field}" must be ${expected}.`, value);
    }
    // The key "0" means that the caller passed a string instead of a filter object.
    if (field === '0') {
      throw new RegistryError('invalid_parameter', 'A filter must be an object such as { services: ["billing"] }.');
    }
    const [meant] = [...parameterOf].find(([, parameter]) => parameter === field) ?? [];
    // The hint lists only filters, and omits parameters such as `offset` that only some calls accept.
    const filters = new Set(Object.values(filterParameters).map((each) => each.field));
    const other = meant ? `Use "${meant}".` : `Filters are ${[...filters].join(', ')}.`;
    const hint = metadataParameters.includes(field) ? `Use { metadata: { ${field}: … } }.` : other;
    throw invalidParameter(field, `"${field}" is not a filter. ${hint}`);
  }
}

/**
 * Rejects a filter among the options of a call that takes no filters, because the call would silently ignore it.
 * @throws RegistryError `invalid_parameter`
 */
export function rejectFilters(options: object): void {
  if (typeof options === 'string') {
    const message = 'This call has no filters. Pass a filter object to getInstances, list or follow.';
    throw new RegistryError('invalid_parameter', message, { value: options });
  }
  // This also finds filters under the names that they have in REST, in Python and on the command line.
  const field = Object.keys(options).find((key) => parameterOf.has(key) || Object.hasOwn(filterParameters, key));
  if (field === undefined) return;
  const message = `This call has no filters. To filter by "${field}", use getInstances, list or follow.`;
  throw invalidParameter(field, message);
}

/**
 * Rejects parameters that belong to other calls, such as `limit` or `from`, because this call would silently ignore
 * them.
 * @param own the parameters that this call accepts besides filters
 * @throws RegistryError `invalid_parameter`
 */
export function checkOnlyFilters(filter: object, ...own: readonly (keyof Query)[]): void {
  for (const [field, value] of Object.entries(filter ?? {})) {
    const parameter = parameterOf.get(field);
    if (value === undefined || parameter === undefined || Object.hasOwn(filterParameters, parameter)) continue;
    if (own.some((name) => name === field)) continue;
    throw invalidParameter(field, `This call has no parameter "${field}".`);
  }
}

/** Returns `null` if the value has the right type, and otherwise describes the expected type for an error message. */
function expectedInstead(field: keyof Query, value: unknown): string | null {
  switch (field) {
    case 'tags':
    case 'services':
    case 'types': {
      const example = { tags: 'core', services: 'billing', types: 'expired' }[field];
      return Array.isArray(value) && value.every(isText) ? null : `a list of strings, such as ["${example}"]`;
    }
    case 'metadata':
      return isConditions(value) ? null : 'an object from keys to strings, numbers, booleans or null';
    case 'limit':
    case 'progress':
      return isWhole(value) && value > 0 ? null : 'a whole number, 1 or more';
    case 'offset':
    case 'from':
    case 'before':
      return isWhole(value) ? null : 'a whole number, 0 or more';
    case 'since':
    case 'until':
      return typeof value === 'string' && isTime(value) ? null : 'a time such as "2026-01-01T12:00:00Z"';
    case 'leader':
    case 'initial':
    case 'consul':
    case 'failures':
    case 'grouped':
    case 'cluster_events':
      return typeof value === 'boolean' ? null : 'true or false';
    default:
      return isText(value) ? null : 'a string';
  }
}

function isText(value: unknown): boolean {
  return typeof value === 'string';
}

/** Tests whether the text is a valid time in the format of RFC 3339. */
export function isTime(text: string): boolean {
  if (!/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(text) || Number.isNaN(Date.parse(text))) return false;
  // `Date.parse` reads February 30 as a day in March, so the day needs a check of its own.
  return new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10));
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isConditions(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Symbol.iterator in value) return false;
  return Object.values(value).every((each) => each === null || ['string', 'number', 'boolean'].includes(typeof each));
}

/**
 * Converts a query object to the query parameters that `parseListQuery` and `parseWatchQuery` accept.
 * @throws RegistryError `invalid_parameter` if `checkFilters` rejects the query
 */
export function parametersOf(query: Query): Record<string, unknown> {
  checkFilters(query);
  const { metadata = {}, ...others } = query;
  const parameters = Object.entries(others)
    .filter(([, value]) => value !== undefined && !(Array.isArray(value) && value.length === 0))
    .map(([field, value]) => [parameterOf.get(field), value]);
  const conditions = Object.entries(metadata).map(([key, value]) => [
    metadataParameters.includes(key) ? key : `metadata.${key}`,
    value,
  ]);
  return Object.fromEntries([...parameters, ...conditions]);
}
