import type { z } from 'zod';
import { objectOf } from '../../base/sparse-objects.ts';
import { longName } from '../../replicated/environment-names.ts';
import { invalidParameter } from '../../replicated/errors.ts';
import type { CatalogQuery, InstanceFilter } from '../../replicated/queries/catalog-queries.ts';
import { shortened } from '../../replicated/validation/json-values.ts';
import { parseWith } from '../../replicated/validation/validation.ts';
import type { WhyQuery } from '../causes/explanation.ts';
import type { HistoryQuery } from '../history.ts';
import type { SearchQuery } from '../overview.ts';
import type { CapabilityQuery, Consistency, ListQuery, LongPoll, ReportQuery } from '../service.ts';
import { parseName } from '../validation/instance-requests.ts';
import type { GroupedWatchQuery } from './grouped-watch.ts';
import {
  catalogFilters,
  changeTypes,
  instanceFilters,
  maxServices,
  metadataParameters,
  serviceFilters,
} from './query-parameters.ts';
import {
  catalogLimit,
  catalogStatus,
  exactVersion,
  maxMetadataConditions,
  maxTags,
  querySchemas,
  searchLimit,
} from './query-schemas.ts';

export const defaultLimit = 100;
export const defaultSearchLimit = 10;
export const defaultCapabilityLimit = 5;

/** A long poll without the parameter `wait` waits for this long. */
const defaultWaitMs = 30_000;

export const longPollParameters = ['index', 'wait'] as const;

const metadataPrefix = 'metadata.';

const maxKeyCharacters = 512;

export type Raw = Readonly<Record<string, unknown>>;

/**
 * Parses the filters of a query string, in which each value is a string or an array of strings.
 * @param alsoAllowed further parameters to accept: the filters that select services, and parameters that the caller
 * reads itself
 * @throws RegistryError `invalid_parameter` that names the parameter
 */
export function parseInstanceFilter(raw: Raw, alsoAllowed: readonly string[] = []): InstanceFilter {
  refuseUnknown(raw, [...instanceFilters, ...alsoAllowed]);
  return {
    status: single(raw, 'status'),
    tags: repeated(raw, 'tag', maxTags),
    environment: single(raw, 'environment'),
    include_environment: single(raw, 'include_environment'),
    dependency: single(raw, 'dependency'),
    interface: single(raw, 'interface'),
    instance_id: single(raw, 'instance_id'),
    leader: single(raw, 'leader'),
    source: single(raw, 'source'),
    datacenter: single(raw, 'datacenter'),
    version: single(raw, 'version'),
    metadata: parseMetadata(raw),
    services: repeated(raw, 'service', maxServices),
    name: single(raw, 'name'),
  } satisfies Readonly<Record<keyof InstanceFilter, unknown>>;
}

/** Works like `parseInstanceFilter`, and also parses the filters that select services and the paging parameters. */
export function parseListQuery(
  raw: Raw,
  alsoAllowed: readonly string[] = [],
): ListQuery & { readonly limit: number; readonly offset: number } {
  const filter = parseInstanceFilter(raw, [...serviceFilters, 'limit', 'offset', 'cursor', ...alsoAllowed]);
  if (raw.cursor !== undefined && raw.offset !== undefined) {
    throw invalidParameter('offset', 'offset and cursor cannot be combined. Use one of them.');
  }
  return {
    ...filter,
    cursor: single(raw, 'cursor'),
    limit: single(raw, 'limit') ?? defaultLimit,
    offset: single(raw, 'offset') ?? 0,
  };
}

/** @throws RegistryError `invalid_parameter` that names the invalid parameter */
export function parseCatalogQuery(raw: Raw, alsoAllowed: readonly string[] = []): CatalogQuery {
  refuseUnknown(raw, [...catalogFilters, 'limit', 'cursor', ...alsoAllowed]);
  return {
    name: single(raw, 'name'),
    services: repeated(raw, 'service', maxServices),
    status: optional(raw, 'status', catalogStatus),
    tags: repeated(raw, 'tag', maxTags),
    interface: single(raw, 'interface'),
    environment: single(raw, 'environment'),
    version: optional(raw, 'version', exactVersion),
    datacenter: single(raw, 'datacenter'),
    metadata: parseMetadata(raw),
    limit: optional(raw, 'limit', catalogLimit),
    cursor: single(raw, 'cursor'),
  } satisfies Readonly<Record<keyof CatalogQuery, unknown>>;
}

/** Works like `parseInstanceFilter`, and also parses the parameters of a history query. */
export function parseHistoryQuery(raw: Raw, alsoAllowed: readonly string[] = []): HistoryQuery {
  return {
    ...parseInstanceFilter(raw, [
      ...serviceFilters,
      'type',
      'failures',
      'since',
      'until',
      'before',
      'grouped',
      'cluster_events',
      'limit',
      ...alsoAllowed,
    ]),
    types: repeated(raw, 'type', changeTypes.length),
    failures: single(raw, 'failures'),
    since: single(raw, 'since'),
    until: single(raw, 'until'),
    before: single(raw, 'before'),
    grouped: single(raw, 'grouped'),
    cluster_events: single(raw, 'cluster_events'),
    limit: single(raw, 'limit'),
  };
}

/**
 * Parses the question why a service is down.
 * @throws RegistryError `validation_error` for an invalid service name, or `invalid_parameter` that names the parameter
 */
export function parseWhyQuery(service: unknown, raw: Raw, alsoAllowed: readonly string[] = []): WhyQuery {
  refuseUnknown(raw, ['at', 'environment', ...alsoAllowed]);
  return { service: parseName(service), at: single(raw, 'at'), environment: single(raw, 'environment') };
}

/** @throws RegistryError `invalid_parameter` for an invalid environment */
export function parseReportQuery({ environment }: ReportQuery): ReportQuery {
  return { environment: single({ environment }, 'environment') };
}

/** @throws RegistryError `invalid_parameter` that names the invalid parameter */
export function parseSearchQuery(raw: Raw, alsoAllowed: readonly string[] = []): SearchQuery {
  refuseUnknown(raw, ['q', 'limit', ...alsoAllowed]);
  return {
    text: single({ q: '', ...raw }, 'q') ?? '',
    limit: optional(raw, 'limit', searchLimit),
  };
}

/** @throws RegistryError `invalid_parameter` that names the invalid parameter */
export function parseCapabilityQuery(raw: Raw): CapabilityQuery {
  refuseUnknown(raw, ['task', 'interface', 'version', 'environment', 'limit', 'consistency']);
  return {
    task: single({ task: '', ...raw }, 'task') ?? '',
    interface: single(raw, 'interface'),
    version: single(raw, 'version'),
    environment: single(raw, 'environment'),
    limit: optional(raw, 'limit', searchLimit) ?? defaultCapabilityLimit,
  };
}

/** Works like `parseInstanceFilter`, and also parses the parameters of a watch. */
export function parseWatchQuery(raw: Raw, alsoAllowed: readonly string[] = []): GroupedWatchQuery {
  return {
    ...parseInstanceFilter(raw, [
      ...serviceFilters,
      'from',
      'initial',
      'grouped',
      'cluster_events',
      'consul',
      'progress',
      ...alsoAllowed,
    ]),
    from: single(raw, 'from'),
    initial: single(raw, 'initial'),
    grouped: single(raw, 'grouped'),
    consul: single(raw, 'consul'),
    progress: single(raw, 'progress'),
    cluster_events: single(raw, 'cluster_events'),
  };
}

/**
 * Parses the long-polling parameters `index` and `wait`. Returns `undefined` if the request has neither.
 * @throws RegistryError `invalid_parameter`
 */
export function parseLongPoll(raw: Raw): LongPoll | undefined {
  const after = single(raw, 'index');
  if (after !== undefined) return { after, waitMs: single(raw, 'wait') ?? defaultWaitMs };
  if (raw.wait === undefined) return undefined;
  throw invalidParameter('index', 'wait requires index: the revision of the previous response.');
}

/** Reads are linearizable by default. @throws RegistryError `invalid_parameter` for an unknown value */
export function parseConsistency(value: unknown): Consistency {
  if (value === 'stale' || value === 'linearizable') return value;
  return value === undefined
    ? 'linearizable'
    : parseWith(querySchemas.consistency, value, 'invalid_parameter', 'consistency');
}

/** Collects the metadata filters of a query. They are sorted by key, so that equal queries give equal objects. */
function parseMetadata(raw: Raw): Readonly<Record<string, string>> | undefined {
  const conditions = new Map<string, string>();
  for (const name of Object.keys(raw)) {
    const isDirect = metadataParameters.includes(name);
    if (!isDirect && !name.startsWith(metadataPrefix)) continue;
    const key = isDirect ? name : name.slice(metadataPrefix.length);
    // The length is checked first, because the other error messages contain the key.
    if (key.length > maxKeyCharacters) {
      throw invalidParameter('metadata', `The keys of metadata must have at most ${maxKeyCharacters} characters.`);
    }
    const given = optional(raw, name, querySchemas['metadata.KEY']);
    const value = key === 'environment' ? longName(given) : given;
    const before = conditions.get(key);
    if (key === '' || value === undefined || (before !== undefined && before !== value)) {
      throw invalidParameter(name, `${name} must name a metadata key and one value for it.`);
    }
    conditions.set(key, value);
  }
  if (conditions.size > maxMetadataConditions) {
    throw invalidParameter('metadata', `metadata has ${conditions.size} keys. Use at most ${maxMetadataConditions}.`);
  }
  return conditions.size === 0 ? undefined : objectOf([...conditions].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Parses a parameter that can be repeated, and removes duplicate values. */
function repeated<Name extends 'tag' | 'service' | 'type'>(
  raw: Raw,
  name: Name,
  most: number,
): Value<Name> | undefined {
  if (raw[name] === undefined) return undefined;
  const values = [raw[name]].flat();
  if (values.length > most) throw invalidParameter(name, `${name} has ${values.length} values. Use at most ${most}.`);
  // Tags are validated as one list, so that the error names the position of the invalid tag.
  const parsed =
    name === 'tag'
      ? parseWith(querySchemas.tag, values, 'invalid_parameter', name)
      : values.map((value) => parseWith<string>(querySchemas[name].element, value, 'invalid_parameter', name));
  return [...new Set(parsed)] as Value<Name>;
}

type Value<Name extends keyof typeof querySchemas> = z.output<(typeof querySchemas)[Name]>;

/**
 * Parses a parameter that cannot be repeated, with its schema from `querySchemas`.
 * @throws RegistryError `invalid_parameter`
 */
export function single<Name extends keyof typeof querySchemas>(raw: Raw, name: Name): Value<Name> | undefined {
  return raw[name] === undefined ? undefined : (optional<unknown>(raw, name, querySchemas[name]) as Value<Name>);
}

/** Parses a parameter that cannot be repeated, with the given schema. Numbers and booleans can be given as text. */
export function optional<T>(raw: Raw, name: string, schema: z.ZodType<T>): T | undefined {
  let value = raw[name];
  if (value === undefined) return undefined;
  if (Array.isArray(value)) throw invalidParameter(name, `${name} must not be repeated.`, shortened(value));
  if (schema.type === 'number' && /^\d{1,16}$/.test(String(value))) value = Number(value);
  if (schema.type === 'boolean' && (value === 'true' || value === 'false')) value = value === 'true';
  return parseWith(schema, value, 'invalid_parameter', name);
}

function refuseUnknown(raw: Raw, known: readonly string[]): void {
  for (const name of Object.keys(raw)) {
    if (known.includes(name) && name !== 'metadata.KEY') continue;
    if (name.startsWith(metadataPrefix) && known.includes('metadata.KEY')) continue;
    const field = String(shortened(name));
    throw invalidParameter(field, `Unknown parameter ${field}. Use ${known.join(', ')}.`);
  }
}
