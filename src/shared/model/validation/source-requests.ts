/** This file validates the requests about sources. Members, gateways and clients use it, and the API reference shows its schemas. */

import { z } from 'zod';
import { datacenterKeywords, defaultDistance, maxDistance } from '../../replicated/datacenters.ts';
import { invalidField, RegistryError } from '../../replicated/errors.ts';
import type { InstanceKey } from '../../replicated/queries/catalog-queries.ts';
import type { RegistrationBody } from '../../replicated/records.ts';
import {
  countItems,
  defaultSourceTimes,
  maxItemsPerChange,
  type SourceChange,
  type SourceInstance,
  type SourceTimes,
} from '../../replicated/sources/sources.ts';
import { count, flag, wholeFrom } from '../../replicated/validation/common-schemas.ts';
import { checkJson } from '../../replicated/validation/json-values.ts';
import {
  instanceId,
  maintenanceBody,
  maxIdCharacters,
  registrationBody,
  serviceName,
} from '../../replicated/validation/registration-schemas.ts';
import { parseWith } from '../../replicated/validation/validation.ts';
import { nativeName, nativeNamesOf } from '../consul/native-names.ts';
import { claimId } from '../locks/lock-requests.ts';
import type { ItemRefusal } from '../responses/sources.ts';
import {
  maxChangeBytes,
  maxOmissionCharacters,
  type OpenSourceRequest,
  type ValidChange,
} from '../sources/source-service.ts';

export const maxSourceNameCharacters = 32;
export const maxSourceTextCharacters = 200;

/** Each of the three times of a source lies in this range of seconds. */
export const sourceSeconds = { min: 1, max: 30 * 86_400 } as const;

/** A request with a change may be larger than the change, because its JSON can have spaces and escapes. */
export const maxChangeRequestBytes = 2 * maxChangeBytes;

const notAnObject = { error: 'must be a JSON object' };

function shortName(example: string): z.ZodString {
  return z
    .string(`must be a string such as "${example}"`)
    .min(1, 'must not be empty')
    .max(maxSourceNameCharacters, `must have at most ${maxSourceNameCharacters} characters`)
    .regex(/^[a-z0-9-]+$/, `can contain only lowercase letters, digits and hyphens, such as "${example}"`);
}

export const sourceName = shortName('prod-a');

const text = z
  .string('must be a text')
  .min(1, 'must not be empty: omit it instead')
  .max(maxSourceTextCharacters, `must have at most ${maxSourceTextCharacters} characters`)
  .refine((given) => !/[\p{Cc}\p{Cs}]/u.test(given), 'must be valid Unicode text without control characters')
  .optional();

function time(field: keyof SourceTimes, description: string): z.ZodOptional<z.ZodInt> {
  const { min, max } = sourceSeconds;
  const problem = `must be a whole number of seconds from ${min} to ${max}`;
  const seconds = z.int(problem).min(min, problem).max(max, problem);
  return seconds.optional().describe(`${description} The default is ${defaultSourceTimes[field]}.`);
}

/** The fields of an opening that a REST request has in its body. */
export const openingBody = z.strictObject(
  {
    kind: shortName('kubernetes').describe('The kind of system that owns the instances, such as kubernetes or consul.'),
    origin: text.describe(
      'Identifies the owning system. While the source has instances, a request with another kind or origin is refused.',
    ),
    holder: text.describe(
      "Tells people which process holds the source. The default is the name of the caller's token and its address.",
    ),
    holder_id: claimId.describe('A random id of the process. With it, the holder can open the source again at once.'),
    takeover_after: time('takeover_after', 'Seconds without a change after which a standby can take over.'),
    unknown_after: time('unknown_after', 'Age in seconds at which the instances that are up become unknown.'),
    remove_after: time('remove_after', 'Age in seconds at which the source and its instances are removed.'),
    remote: flag
      .optional()
      .describe(
        'true: the source holds the copy of another region, and its name is the name of that region. This cannot change while the source has instances.',
      ),
    distance: wholeFrom(1, maxDistance)
      .optional()
      .describe(`Only for a remote source. nearest prefers the lowest distance. The default is ${defaultDistance}.`),
  },
  notAnObject,
);

const consulText = z.string('must be a string');

/** Consul's reads take these fields from other parts of a put, so `others` must not replace them. */
const ownConsulFields = ['ID', 'Service', 'Name', 'Tags', 'Address', 'Port', 'Meta', 'Weights'];

const otherConsulFields = z
  .looseObject({ Node: z.strictObject({ name: consulText, address: consulText }, notAnObject).optional() }, notAnObject)
  .refine(
    (others) => !ownConsulFields.some((field) => field in others),
    `must not have any of the fields ${ownConsulFields.join(', ')}`,
  );

const consulService = z.strictObject(
  {
    id: consulText.min(1, 'must not be empty'),
    name: consulText.min(1, 'must not be empty'),
    address: consulText,
    port: wholeFrom(0, 65_535),
    tags: z.array(consulText, 'must be an array of strings'),
    meta: z.record(z.string(), consulText, 'must be an object whose values are strings'),
    weights: z.strictObject({ passing: wholeFrom(1, 65_535), warning: wholeFrom(0, 65_535) }, notAnObject),
    others: otherConsulFields.default({}),
  },
  notAnObject,
);

const registered = (registrationBody as unknown as z.ZodObject<Record<keyof RegistrationBody, z.ZodType>>).shape;

export const sourceInstance = z.strictObject(
  {
    name: registered.name,
    id: instanceId.describe('Id of the instance. It begins with the name of the source and a hyphen.'),
    version: registered.version,
    interfaces: registered.interfaces,
    metadata: registered.metadata,
    status: z
      .enum(['up', 'unhealthy', 'unknown'], 'must be "up", "unhealthy" or "unknown"')
      .optional()
      .describe('The default is up.'),
    draining: maintenanceBody.shape.draining,
    weight: maintenanceBody.shape.weight,
    maintenance: flag
      .optional()
      .describe("true: the instance is in Consul's maintenance mode. It then drains, whatever draining says."),
    warning: flag
      .optional()
      .describe('true: a check of the instance has a warning. This has an effect only while the instance is up.'),
    presumed: flag
      .optional()
      .describe('true: the origin only presumes the status up. The instance is then unknown, and keeps its traffic.'),
    consul: consulService.optional().describe("What Consul's API and DNS show of an instance that comes from Consul."),
  } satisfies Record<keyof SourceInstance, z.ZodType>,
  notAnObject,
) as unknown as z.ZodType<SourceInstance>;

export const sourceRemoval = z.strictObject({ name: serviceName, id: instanceId }, notAnObject);

const leaseProblem = 'must be the lease_id from the response that opened the source';

const omissions = z.strictObject(
  {
    count: count.describe('Number of instances of the origin that the source lacks.'),
    example: z
      .string('must be a text')
      .max(maxOmissionCharacters, `must have at most ${maxOmissionCharacters} characters`)
      .describe('Why one of them was refused.'),
  },
  notAnObject,
);

/** Returns the schema of the fields of a change that a REST request has in its body, given the schemas of its items. */
export function changeBodyWith<Put, Removal>(put: z.ZodType<Put>, removal: z.ZodType<Removal>) {
  return z.strictObject(
    {
      lease_id: z.int(leaseProblem).positive(leaseProblem).describe('The lease from the opening of the source.'),
      put: z
        .array(put, 'must be an array of instances')
        .optional()
        .describe('Instances to add or replace. A put that changes nothing causes no event.'),
      remove: z
        .array(removal, 'must be an array of objects with a name and an id')
        .optional()
        .describe('Instances to remove. The removals apply after the puts.'),
      doubt: z
        .array(removal, 'must be an array of objects with a name and an id')
        .optional()
        .describe(
          'Instances that the origin no longer confirms, but may still have. Those that are up become unknown.',
        ),
      position: count
        .optional()
        .describe("A number that the source stores for its next holder, such as the origin's revision."),
      omitted: omissions
        .optional()
        .describe(
          'What the source lacks of its origin. It counts only with in_sync, where its absence means that nothing is lacking.',
        ),
      in_sync: flag.optional().describe('true: the source equals its origin after this change. This resets its age.'),
      close: flag
        .optional()
        .describe('true: the holder gives the source up after this change, so that a standby can take over.'),
    },
    notAnObject,
  );
}

const sourceKey = z.strictObject({ name: sourceName }, notAnObject);
const opening = sourceKey.extend(openingBody.shape);
const changeWithUncheckedItems = sourceKey.extend(changeBodyWith(z.unknown(), z.unknown()).shape);

/**
 * Validates an opening, and fills in the times and the distance that it omits.
 * @throws RegistryError `validation_error` with the field
 */
export function parseOpenSource(input: unknown): OpenSourceRequest & SourceTimes {
  const request = parseWith(opening, input, 'validation_error');
  const {
    takeover_after = defaultSourceTimes.takeover_after,
    unknown_after = defaultSourceTimes.unknown_after,
    remove_after = defaultSourceTimes.remove_after,
  } = request;
  const times = { takeover_after, unknown_after, remove_after };
  if (takeover_after > unknown_after) throw wrongOrder(times, 'unknown_after', 'at least', 'takeover_after');
  if (unknown_after >= remove_after) throw wrongOrder(times, 'remove_after', 'greater than', 'unknown_after');
  checkRemote(request);
  return { ...request, ...times, ...(request.remote && { distance: request.distance ?? defaultDistance }) };
}

function checkRemote({ name, remote, distance }: Pick<OpenSourceRequest, 'name' | 'remote' | 'distance'>): void {
  if (!remote && distance !== undefined) {
    const message = 'distance applies only to the copy of another region. Omit it, or set remote to true.';
    throw invalidField('distance', message);
  }
  if (remote && datacenterKeywords.includes(name)) {
    const message = `A remote source cannot have the name '${name}', because that word has its own meaning in the filter datacenter. Choose another name for the source.`;
    throw invalidField('name', message);
  }
}

function wrongOrder(
  times: SourceTimes,
  field: keyof SourceTimes,
  relation: string,
  earlier: keyof SourceTimes,
): RegistryError {
  const message = `${field} (${times[field]} s) must be ${relation} ${earlier} (${times[earlier]} s). Change one of the two.`;
  return invalidField(field, message);
}

/** @throws RegistryError `validation_error` with the field */
export function parseSourceKey(input: unknown): { readonly name: string } {
  return parseWith(sourceKey, input, 'validation_error');
}

export interface ParsedChange {
  /** The change without its invalid items. */
  readonly change: ValidChange;
  readonly refused: readonly ItemRefusal[];
}

/**
 * Validates a change. Each put, removal and doubt is validated on its own, so that one bad item does not stop the others.
 * @throws RegistryError `validation_error` or `payload_too_large` if the change as a whole is invalid
 */
export function parseSourceChange(input: unknown): ParsedChange {
  const sent = parseWith(changeWithUncheckedItems, input, 'validation_error');
  checkItemCount(countItems(sent));
  const { put = [], remove = [], doubt = [], ...rest } = sent;
  const refused: ItemRefusal[] = [];
  // Only items of a limited depth may be measured, because `JSON.stringify` is recursive.
  const [puts = [], removals = [], doubts = []] = [put, remove, doubt].map((list) =>
    withoutRefused(list, asJson, refused),
  );
  checkChangeSize([puts, removals.concat(doubts)]);
  const keysIn = (list: readonly unknown[]): InstanceKey[] =>
    withoutRefused(list, (each) => parseWith(sourceRemoval, each, 'validation_error'), refused);
  const validPuts = withoutRefused(puts, (each) => parsePut(each, rest.name), refused);
  const [validRemovals, validDoubts] = [keysIn(removals), keysIn(doubts)];
  // The request id is a hash of this value, and all releases must derive the same id. So `doubt` is absent if it is empty.
  const change: SourceChange = {
    ...rest,
    put: validPuts,
    remove: validRemovals,
    ...(validDoubts.length > 0 && { doubt: validDoubts }),
  };
  return { change: change as ValidChange, refused };
}

/** @throws RegistryError `validation_error` if a change has too many puts, removals and doubts */
export function checkItemCount(items: number): void {
  if (items <= maxItemsPerChange) return;
  const message = `The change has more than ${maxItemsPerChange} puts and removals, including doubts. Send several smaller changes.`;
  throw invalidField('put', message);
}

/** Converts each item. An item for which `convert` throws a `RegistryError` is left out, and is added to `refused`. */
export function withoutRefused<In, Out>(
  items: readonly In[],
  convert: (item: In) => Out,
  refused: ItemRefusal[],
): Out[] {
  const converted: Out[] = [];
  for (const item of items) {
    try {
      converted.push(convert(item));
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      const { name, id } = (item ?? {}) as Record<string, unknown>;
      refused.push({ name: textOf(name), id: textOf(id), error: error.code, message: error.message });
    }
  }
  return converted;
}

/** A refusal repeats the key of its item, so that the holder can find the item. Only an absurdly long key is cut. */
function textOf(value: unknown): string {
  return typeof value === 'string' ? value.slice(0, 8 * maxIdCharacters).replace(/\p{Surrogate}/gu, '\uFFFD') : '';
}

function asJson(item: unknown): unknown {
  checkJson(item);
  return item;
}

function checkChangeSize(items: unknown): void {
  const sizeBytes = Buffer.byteLength(JSON.stringify(items));
  if (sizeBytes <= maxChangeBytes) return;
  throw new RegistryError(
    'payload_too_large',
    `The change has ${sizeBytes} bytes as JSON. The limit is ${maxChangeBytes}. Send several smaller changes.`,
    { field: 'put', details: { size_bytes: sizeBytes, limit_bytes: maxChangeBytes } },
  );
}

function parsePut(input: unknown, source: string): SourceInstance {
  const put = parseWith(sourceInstance, input, 'validation_error');
  // The rights of a token apply to `name`, so the name that Consul's API shows must not be that of another service.
  if (put.consul && !nativeNamesOf(put.consul.name).includes(put.name)) {
    const message = `name must be "${nativeName(put.consul.name)}", which follows from consul.name.`;
    throw invalidField('name', message);
  }
  if (put.id.startsWith(`${source}-`)) return put;
  const message = `id must begin with the name of the source and a hyphen, such as "${source}-${put.id}".`;
  throw invalidField('id', message);
}
