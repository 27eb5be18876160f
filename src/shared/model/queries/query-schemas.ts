import semver from 'semver';
import { z } from 'zod';
import { formatList } from '../../base/text/formats.ts';
import { allEnvironments, environmentProblem, isEnvironment, longName } from '../../replicated/environment-names.ts';
import { parseVersionRange } from '../../replicated/queries/filters.ts';
import { wholeFrom } from '../../replicated/validation/common-schemas.ts';
import { environmentName, instanceId, serviceName } from '../../replicated/validation/registration-schemas.ts';
import { parseCursor } from './cursor.ts';
import { changeTypes, type FilterParameter, maxLimit, maxSearchLimit, maxServices } from './query-parameters.ts';

/**
 * The size of a filter is limited, because each condition takes time for every instance and every change, and memory
 * for every watch.
 */
export const maxMetadataConditions = 16;
export const maxTags = 16;

export const maxWaitMs = 300_000;

const text = z.string().max(512, 'must have at most 512 characters');

const searchedText = z
  .string('must be a text')
  .trim()
  .min(1, 'must not be empty')
  .max(512, 'must have at most 512 characters');

const revision = wholeFrom(0, Number.MAX_SAFE_INTEGER);

const truth = z.boolean({ error: 'must be "true" or "false"' });

const time = z.iso.datetime({
  offset: true,
  error: 'must be a time as text, such as 2026-01-01T12:00:00Z (in a URL, write + as %2B)',
});

const waitProblem = 'must be a time such as "30s", "500ms" or "2m", at most 5m';

/** Parses a duration into milliseconds. A number without a unit means seconds. */
const wait = z
  .string(waitProblem)
  .regex(/^\d{1,6}(ms|s|m)?$/, waitProblem)
  .transform((text, context) => {
    const unit = /[a-z]+$/.exec(text)?.[0] ?? 's';
    const ms = Number.parseInt(text, 10) * (unit === 'ms' ? 1 : unit === 's' ? 1_000 : 60_000);
    if (ms <= maxWaitMs) return ms;
    context.addIssue(waitProblem);
    return z.NEVER;
  });

/**
 * The valid values of each query parameter. The APIs validate requests with these schemas, and the API reference shows
 * them.
 */
export const querySchemas = {
  status: z.enum(['serving', 'up', 'unhealthy', 'unknown', 'down'], {
    error: 'must be "serving", "up", "unhealthy", "unknown" or "down"',
  }),
  tag: z.array(text.regex(/^[a-z0-9-]+$/, 'can contain only lowercase letters, digits and hyphens')).max(maxTags),
  environment: environmentName,
  include_environment: z.preprocess(
    longName,
    z.string().refine((name) => name === allEnvironments || isEnvironment(name), {
      error: ({ input }) => environmentProblem(input),
    }),
  ),
  dependency: serviceName,
  interface: text.min(1, 'must name an interface type such as REST'),
  instance_id: instanceId,
  leader: truth,
  source: serviceName,
  datacenter: z
    .string()
    .regex(/^(\*|[a-z0-9_-]{1,63})$/, 'must be "local", "nearest", "*" or the name of a region, such as "us"'),
  version: z
    .string()
    .min(1, 'must be a version or a range such as "^1.2"')
    .max(100, 'must have at most 100 characters')
    .refine((text) => !hasLostPlus(text), 'has a space before its build metadata. In a URL, write "+" as %2B')
    .refine(
      (text) => parseVersionRange(text) !== null,
      'must be a version such as "1.2.3" or a range such as "^1.2" or ">=2 <4"',
    ),
  region: text,
  owner: text,
  'metadata.KEY': text,
  service: z.array(serviceName).max(maxServices),
  name: z
    .string()
    .min(1, 'must not be empty: omit it to match all services')
    .max(64, 'must have at most 64 characters')
    .regex(/^[a-z0-9-]+$/, 'can contain only lowercase letters, digits and hyphens'),
  limit: wholeFrom(1, maxLimit),
  offset: wholeFrom(0, Number.MAX_SAFE_INTEGER),
  cursor: z.string().refine((text) => parseCursor(text) !== null, 'must be the cursor of a response, unchanged'),
  consistency: z.enum(['linearizable', 'stale'], { error: 'must be "linearizable" or "stale"' }),
  index: revision,
  wait,
  from: revision,
  list: truth,
  initial: truth,
  consul: truth,
  progress: wholeFrom(1, 15),
  type: z.array(z.enum(changeTypes, { error: `must be ${formatList(changeTypes, { word: 'or' })}` })),
  since: time,
  until: time,
  before: revision,
  failures: truth,
  grouped: truth,
  cluster_events: truth,
  at: time,
  q: searchedText,
  task: searchedText,
  transitive: truth,
  hash: truth,
} as const satisfies Readonly<Record<FilterParameter, z.ZodType> & Record<string, z.ZodType>>;

/** A page of the catalog can be longer than other pages, because the summary of a service is small. */
export const catalogLimit = wholeFrom(1, 10_000);

export const catalogStatus = querySchemas.status.exclude(['serving'], {
  error: 'must be "up", "unhealthy", "unknown" or "down". To select by "serving", list instances instead of services',
});

export const searchLimit = wholeFrom(1, maxSearchLimit);

/**
 * The catalog accepts only an exact version, because matching a range against all versions of all services would block
 * the event loop.
 */
export const exactVersion = z
  .string()
  .max(256, 'must have at most 256 characters')
  .regex(/^\d+\.\d+\.\d+([-+]\S+)?$/, 'must be an exact version such as "1.2.3", because the catalog accepts no range');

/**
 * Detects a version whose `+` was not escaped in the URL. A query string turns `1.2.3+5` into `1.2.3 5`, which is a
 * valid range that no version matches.
 */
function hasLostPlus(text: string): boolean {
  if (text.length > 100 || !/^[\^~=v]?\d+\.\d+\.\d+(-[\w.-]+)? \w[\w.-]*$/.test(text)) return false;
  const range = parseVersionRange(text);
  return range === null || semver.minVersion(range) === null;
}
