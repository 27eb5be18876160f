import semver from 'semver';
import { z } from 'zod';
import { objectOf } from '../../base/sparse-objects.ts';
import { RegistryError } from '../errors.ts';
import type { CatalogQuery, Consistency, InstanceFilter, ListQuery } from '../service.ts';
import { shortened } from '../validation/json-values.ts';
import { instanceId, serviceName } from '../validation/registration-schemas.ts';
import { parseWith } from '../validation/validation.ts';
import { parseCursor } from './cursor.ts';
import { rangeOf } from './filters.ts';
import { catalogFilters, type FilterParameter, instanceFilters, serviceFilters } from './query-parameters.ts';

export const defaultLimit = 100;
export const maxLimit = 1_000;

const status = z.enum(['up', 'unhealthy', 'unknown', 'down'], {
  error: 'must be "up", "unhealthy", "unknown" or "down"',
});

const text = z.string().max(512, 'must have at most 512 characters');

const tags = z.array(text.regex(/^[a-z0-9-]+$/, 'can contain only lowercase letters, digits and hyphens'));

const environment = z.enum(['development', 'staging', 'production'], {
  error: 'must be "development", "staging" or "production"',
});

const prefix = z
  .string()
  .min(1, 'must not be empty: omit it to match all services')
  .max(64, 'must have at most 64 characters')
  .regex(/^[a-z0-9-]+$/, 'can contain only lowercase letters, digits and hyphens');

const cursor = z.string().refine((text) => parseCursor(text) !== null, 'must be the cursor of a response, unchanged');

const interfaceType = text.min(1, 'must name an interface type such as REST');

const consistency = z.enum(['linearizable', 'stale'], { error: 'must be "linearizable" or "stale"' });

export const revision = wholeFrom(0, Number.MAX_SAFE_INTEGER);

export const truth = z.boolean({ error: 'must be "true" or "false"' });

/** A query string turns `1.2.3+5` into `1.2.3 5`, which is a range without any version. */
function hasLostPlus(text: string): boolean {
  if (text.length > 100 || !/^[\^~=v]?\d+\.\d+\.\d+(-[\w.-]+)? \w[\w.-]*$/.test(text)) return false;
  const range = rangeOf(text);
  return range === null || semver.minVersion(range) === null;
}

const version = z
  .string()
  .min(1, 'must be a version or a range such as "^1.2"')
  .max(100, 'must have at most 100 characters')
  .refine((text) => !hasLostPlus(text), 'has a space before its build metadata. In a URL, write "+" as %2B')
  .refine((text) => rangeOf(text) !== null, 'must be a version such as "1.2.3" or a range such as "^1.2" or ">=2 <4"');

/** For the catalog: matching a range against all versions of all services would block the member. */
const exactVersion = z
  .string()
  .max(256, 'must have at most 256 characters')
  .regex(/^\d+\.\d+\.\d+([-+]\S+)?$/, 'must be an exact version such as "1.2.3", because the catalog accepts no range');

/** Keys of the metadata that have a parameter of their own beside `metadata.KEY`. */
const metadataParameters = ['region', 'owner'] as const;

const metadataPrefix = 'metadata.';

/** Each condition takes time for every instance and every change, and memory for every watch. */
export const maxMetadataConditions = 16;
const maxKeyCharacters = 512;
export const maxTags = 16;
export const maxServices = 256;

/** The valid values of each filter. */
export const filterSchemas = {
  status,
  tag: tags.max(maxTags),
  environment,
  dependency: serviceName,
  interface: interfaceType,
  instance_id: instanceId,
  version,
  region: text,
  owner: text,
  'metadata.KEY': text,
  service: z.array(serviceName).max(maxServices),
  name: prefix,
} as const satisfies Readonly<Record<FilterParameter, z.ZodType>>;

/** The same for the other parameters of a list. */
export const listSchemas = {
  limit: wholeFrom(1, maxLimit),
  offset: wholeFrom(0, Number.MAX_SAFE_INTEGER),
  cursor,
  consistency,
} as const;

/** Of the services of a catalog, which are small. */
export const catalogLimit = wholeFrom(1, 10_000);

export type Raw = Readonly<Record<string, unknown>>;

/**
 * Conditions from a query string, where each value is a string or an array of strings.
 * @param alsoAllowed filters for services, and parameters that the caller reads itself
 * @throws RegistryError `invalid_parameter` with the parameter
 */
export function parseInstanceFilter(raw: Raw, alsoAllowed: readonly string[] = []): InstanceFilter {
  refuseUnknown(raw, [...instanceFilters, ...alsoAllowed]);
  return {
    status: optional(raw, 'status', status),
    tags: tagsOf(raw),
    environment: optional(raw, 'environment', environment),
    dependency: optional(raw, 'dependency', serviceName),
    interface: optional(raw, 'interface', interfaceType),
    instance_id: optional(raw, 'instance_id', instanceId),
    version: optional(raw, 'version', version),
    metadata: metadataOf(raw),
    services: servicesOf(raw),
    name: optional(raw, 'name', prefix),
  } satisfies Readonly<Record<keyof InstanceFilter, unknown>>;
}

/** As `parseInstanceFilter`, with the filters for services and the page. */
export function parseListQuery(
  raw: Raw,
  alsoAllowed: readonly string[] = [],
): ListQuery & { readonly limit: number; readonly offset: number } {
  const filter = parseInstanceFilter(raw, [...serviceFilters, 'limit', 'offset', 'cursor', ...alsoAllowed]);
  if (raw.cursor !== undefined && raw.offset !== undefined) {
    throw new RegistryError('invalid_parameter', 'offset and cursor cannot be combined. Use one of them.', {
      field: 'offset',
    });
  }
  return {
    ...filter,
    cursor: optional(raw, 'cursor', cursor),
    limit: wholeNumber(raw, 'limit', listSchemas.limit) ?? defaultLimit,
    offset: wholeNumber(raw, 'offset', listSchemas.offset) ?? 0,
  };
}

/** @throws RegistryError `invalid_parameter` with the parameter */
export function parseCatalogQuery(raw: Raw, alsoAllowed: readonly string[] = []): CatalogQuery {
  refuseUnknown(raw, [...catalogFilters, 'limit', 'cursor', ...alsoAllowed]);
  return {
    name: optional(raw, 'name', prefix),
    services: servicesOf(raw),
    status: optional(raw, 'status', status),
    tags: tagsOf(raw),
    interface: optional(raw, 'interface', interfaceType),
    environment: optional(raw, 'environment', environment),
    version: optional(raw, 'version', exactVersion),
    metadata: metadataOf(raw),
    limit: wholeNumber(raw, 'limit', catalogLimit),
    cursor: optional(raw, 'cursor', cursor),
  };
}

/** @throws RegistryError `invalid_parameter` */
function servicesOf(raw: Raw): readonly string[] | undefined {
  return repeated(raw, 'service', maxServices, (names) =>
    names.map((name) => parseWith(serviceName, name, 'invalid_parameter', 'service')),
  );
}

/** @throws RegistryError `invalid_parameter` */
function tagsOf(raw: Raw): readonly string[] | undefined {
  return repeated(raw, 'tag', maxTags, (values) => parseWith(tags, values, 'invalid_parameter', 'tag'));
}

/** The values of a parameter that can be repeated, each once. @throws RegistryError `invalid_parameter` */
export function repeated<T extends string>(
  raw: Raw,
  name: string,
  most: number,
  parse: (values: readonly unknown[]) => readonly T[],
): readonly T[] | undefined {
  if (raw[name] === undefined) return undefined;
  const values = [raw[name]].flat();
  if (values.length <= most) return [...new Set(parse(values))];
  throw new RegistryError('invalid_parameter', `${name} has ${values.length} values. Use at most ${most}.`, {
    field: name,
  });
}

/** @throws RegistryError `invalid_parameter` */
export function parseConsistency(value: unknown): Consistency {
  if (value === 'stale' || value === 'linearizable') return value;
  return value === undefined ? 'linearizable' : parseWith(consistency, value, 'invalid_parameter', 'consistency');
}

/** Sorted by key, so that the same question has the same form. */
function metadataOf(raw: Raw): Readonly<Record<string, string>> | undefined {
  const conditions = new Map<string, string>();
  for (const name of Object.keys(raw)) {
    const isDirect = metadataParameters.some((parameter) => parameter === name);
    if (!isDirect && !name.startsWith(metadataPrefix)) continue;
    const key = isDirect ? name : name.slice(metadataPrefix.length);
    // First: other errors contain the key.
    if (key.length > maxKeyCharacters) {
      throw new RegistryError(
        'invalid_parameter',
        `The keys of metadata must have at most ${maxKeyCharacters} characters.`,
        {
          field: 'metadata',
        },
      );
    }
    const value = optional(raw, name, text);
    const before = conditions.get(key);
    if (key === '' || value === undefined || (before !== undefined && before !== value)) {
      throw new RegistryError('invalid_parameter', `${name} must name a metadata key and one value for it.`, {
        field: name,
      });
    }
    conditions.set(key, value);
  }
  if (conditions.size > maxMetadataConditions) {
    throw new RegistryError(
      'invalid_parameter',
      `metadata has ${conditions.size} keys. Use at most ${maxMetadataConditions}.`,
      {
        field: 'metadata',
      },
    );
  }
  return conditions.size === 0 ? undefined : objectOf([...conditions].sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function optional<T>(raw: Raw, name: string, schema: z.ZodType<T>): T | undefined {
  const value = raw[name];
  if (value === undefined) return undefined;
  refuseRepeats(name, value);
  return parseWith(schema, value, 'invalid_parameter', name);
}

export function wholeFrom(least: number, most: number): z.ZodInt {
  const problem = `must be a whole number from ${least} to ${most}`;
  return z.int(problem).min(least, problem).max(most, problem);
}

/** Digits, or a number. @throws RegistryError `invalid_parameter` */
export function wholeNumber(raw: Raw, name: string, schema: z.ZodType<number>): number | undefined {
  const value = raw[name];
  if (value === undefined) return undefined;
  refuseRepeats(name, value);
  const number = /^\d{1,16}$/.test(String(value)) ? Number(value) : value;
  return parseWith(schema, number, 'invalid_parameter', name);
}

/** "true" or "false", or a truth value. @throws RegistryError `invalid_parameter` */
export function flag(raw: Raw, name: string): boolean | undefined {
  const value = raw[name];
  if (value === undefined) return undefined;
  refuseRepeats(name, value);
  return parseWith(truth, value === 'true' || (value === 'false' ? false : value), 'invalid_parameter', name);
}

function refuseRepeats(name: string, value: unknown): void {
  if (!Array.isArray(value)) return;
  throw new RegistryError('invalid_parameter', `${name} must not be repeated.`, {
    field: name,
    value: shortened(value),
  });
}

export function refuseUnknown(raw: Raw, known: readonly string[]): void {
  for (const name of Object.keys(raw)) {
    if (known.includes(name) && name !== 'metadata.KEY') continue;
    if (name.startsWith(metadataPrefix) && known.includes('metadata.KEY')) continue;
    const field = String(shortened(name));
    throw new RegistryError('invalid_parameter', `Unknown parameter ${field}. Use ${known.join(', ')}.`, { field });
  }
}
