import { RegistryError } from '../errors.ts';
import type { HistoryQuery } from '../history.ts';
import type { ChangeType } from '../records.ts';
import type { InstanceFilter, ListQuery, WatchQuery } from '../service.ts';

/** The most instances or changes in one page. */
export const maxLimit = 1_000;

interface FilterFacts {
  readonly field: keyof InstanceFilter;
  /** On the command line. */
  readonly option: { readonly flag: string; readonly value: string };
  readonly repeatable?: true;
  /** Follows the option in `--help`. The API reference makes it a sentence. */
  readonly description: string;
}

/**
 * All filters, by the name of the query parameter. REST, its reference, the clients and the command line use this table.
 * `query-schemas.ts` validates the values; `Filter` in `proto/manifest/v1/registry.proto` has the same filters.
 */
export const filterParameters = {
  status: {
    field: 'status',
    option: { flag: 'status', value: 'STATUS' },
    description: 'only instances that are up, unhealthy or unknown; in changes also down',
  },
  tag: {
    field: 'tags',
    option: { flag: 'tag', value: 'TAG' },
    repeatable: true,
    description: 'only instances with this tag; repeat it to require up to 16 tags',
  },
  environment: {
    field: 'environment',
    option: { flag: 'environment', value: 'NAME' },
    description: 'only instances with this environment: development, staging or production',
  },
  dependency: {
    field: 'dependency',
    option: { flag: 'dependency', value: 'SERVICE' },
    description: 'only instances that depend on this service',
  },
  interface: {
    field: 'interface',
    option: { flag: 'interface', value: 'TYPE' },
    description: 'only instances with this type of interface, such as gRPC',
  },
  instance_id: {
    field: 'instance_id',
    option: { flag: 'instance', value: 'ID' },
    description: 'only instances with this id',
  },
  version: {
    field: 'version',
    option: { flag: 'version', value: 'RANGE' },
    description:
      'only this version or range of versions, such as ^1.2 or ">=2 <4". A range omits pre-releases such as 1.2.0-rc.1, unless it names one of the same version',
  },
  region: {
    field: 'metadata',
    option: { flag: 'region', value: 'NAME' },
    description: 'only instances in this region',
  },
  owner: { field: 'metadata', option: { flag: 'owner', value: 'NAME' }, description: 'only instances of this owner' },
  'metadata.KEY': {
    field: 'metadata',
    option: { flag: 'metadata', value: 'KEY=VALUE' },
    repeatable: true,
    description:
      'only instances with this value under KEY in the metadata; a list must contain it; can be repeated for up to 16 keys',
  },
  service: {
    field: 'services',
    option: { flag: 'service', value: 'NAME' },
    repeatable: true,
    description: 'only this service; repeat it for up to 256 services',
  },
  name: {
    field: 'name',
    option: { flag: 'name', value: 'PREFIX' },
    description: 'only services whose name starts with this prefix',
  },
} as const satisfies Readonly<Record<string, FilterFacts>>;

export type FilterParameter = keyof typeof filterParameters;

/** Filters that select services. The others select instances, also those of a single service. */
export const serviceFilters = ['service', 'name'] as const satisfies readonly FilterParameter[];

export const instanceFilters = (Object.keys(filterParameters) as FilterParameter[]).filter(
  (name) => !serviceFilters.some((other) => other === name),
);

/** Filters of the catalog. Those for instances select services that have one which matches; status is that of the service. */
export const catalogFilters = [
  ...serviceFilters,
  'status',
  'tag',
  'interface',
  'environment',
  'version',
  'region',
  'owner',
] as const satisfies readonly FilterParameter[];

/** Types of changes that the history can be filtered by. */
export const changeTypes = [
  'registered',
  'updated',
  'status',
  'deregistered',
  'expired',
] as const satisfies readonly ChangeType[];

type Query = ListQuery & WatchQuery & HistoryQuery;

const parameterOf: ReadonlyMap<string, string> = new Map<keyof Query, string>([
  ...Object.entries(filterParameters).map(([parameter, { field }]) => [field, parameter] as const),
  ...(['limit', 'offset', 'cursor', 'from', 'initial', 'since', 'until', 'before', 'grouped'] as const).map(
    (name) => [name, name] as const,
  ),
  ['types', 'type'],
]);

/**
 * Checks what the type of a query promises. The protocols would ignore some wrong values, or fail in their own ways.
 * @throws RegistryError `invalid_parameter`
 */
export function checkFilters(query: Query): void {
  for (const [field, value] of Object.entries(query)) {
    if (parameterOf.has(field)) {
      const expected = value === undefined ? null : expectedInstead(field as keyof Query, value);
      if (expected === null) continue;
      throw new RegistryError('invalid_parameter', `"${field}" must be ${expected}.`, { field, value });
    }
    // The first letter of a text that was passed instead of a filter.
    if (field === '0') {
      throw new RegistryError('invalid_parameter', 'A filter must be an object such as { services: ["billing"] }.');
    }
    const [meant] = [...parameterOf].find(([, parameter]) => parameter === field) ?? [];
    // Not `offset` and the like, which only some calls accept.
    const filters = new Set(Object.values(filterParameters).map((each) => each.field));
    const other = meant ? `Use "${meant}".` : `Filters are ${[...filters].join(', ')}.`;
    const hint = isParameter(field) ? `Use { metadata: { ${field}: … } }.` : other;
    throw new RegistryError('invalid_parameter', `"${field}" is not a filter. ${hint}`, { field });
  }
}

/** For calls without a filter, which would ignore one among their options. @throws RegistryError `invalid_parameter` */
export function rejectFilters(options: object): void {
  if (typeof options === 'string') {
    const message = 'This call has no filters. Pass a filter object to getInstances, list or follow.';
    throw new RegistryError('invalid_parameter', message, { value: options });
  }
  // Also the names that filters have in REST, in Python and on the command line.
  const field = Object.keys(options).find((key) => parameterOf.has(key) || Object.hasOwn(filterParameters, key));
  if (field === undefined) return;
  const message = `This call has no filters. To filter by "${field}", use getInstances, list or follow.`;
  throw new RegistryError('invalid_parameter', message, { field });
}

/**
 * For calls that would ignore the parameters of others, such as `limit` or `from`.
 * @param own parameters of this call that are no filters
 * @throws RegistryError `invalid_parameter`
 */
export function checkOnlyFilters(filter: object, ...own: readonly (keyof Query)[]): void {
  for (const [field, value] of Object.entries(filter ?? {})) {
    const parameter = parameterOf.get(field);
    if (value === undefined || parameter === undefined || Object.hasOwn(filterParameters, parameter)) continue;
    if (own.some((name) => name === field)) continue;
    throw new RegistryError('invalid_parameter', `This call has no parameter "${field}".`, { field });
  }
}

/** What the field must be, if the value is something else. */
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
      return isWhole(value) && value > 0 ? null : 'a whole number, 1 or more';
    case 'offset':
    case 'from':
    case 'before':
      return isWhole(value) ? null : 'a whole number, 0 or more';
    case 'since':
    case 'until':
      return typeof value === 'string' && isTime(value) ? null : 'a time such as "2026-01-01T12:00:00Z"';
    case 'initial':
    case 'grouped':
      return typeof value === 'boolean' ? null : 'true or false';
    default:
      return isText(value) ? null : 'a string';
  }
}

function isText(value: unknown): boolean {
  return typeof value === 'string';
}

/** In the form of RFC 3339. */
export function isTime(text: string): boolean {
  if (!/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(text) || Number.isNaN(Date.parse(text))) return false;
  // `Date.parse` reads February 30 as a day in March.
  return new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10));
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isConditions(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Symbol.iterator in value) return false;
  return Object.values(value).every((each) => each === null || ['string', 'number', 'boolean'].includes(typeof each));
}

/** The query parameters of a query, as `parseListQuery` and `parseWatchQuery` take them. @throws as `checkFilters` */
export function parametersOf(query: Query): Record<string, unknown> {
  checkFilters(query);
  const { metadata = {}, ...others } = query;
  const parameters = Object.entries(others)
    .filter(([, value]) => value !== undefined && !(Array.isArray(value) && value.length === 0))
    .map(([field, value]) => [parameterOf.get(field), value]);
  const conditions = Object.entries(metadata).map(([key, value]) => [
    isParameter(key) ? key : `metadata.${key}`,
    value,
  ]);
  return Object.fromEntries([...parameters, ...conditions]);
}

/** Whether this key of the metadata has a parameter of its own. */
function isParameter(key: string): boolean {
  return Object.entries(filterParameters).some(([name, { field }]) => name === key && field === 'metadata');
}
