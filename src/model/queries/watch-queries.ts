import { z } from 'zod';
import { RegistryError } from '../errors.ts';
import type { Hold, WatchQuery } from '../service.ts';
import { flag, optional, parseInstanceFilter, type Raw, revision, truth, wholeNumber } from './queries.ts';
import { serviceFilters } from './query-parameters.ts';

/** A held query that names no time is held for this long. */
const defaultWaitMs = 30_000;

export const maxWaitMs = 300_000;

/** The valid values of the parameters of a watch that are not filters. */
export const watchSchemas = { from: revision, initial: truth } as const;

const waitProblem = 'must be a time such as "30s", "500ms" or "2m", at most 5m';

/** In milliseconds. A number alone means seconds. */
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

/** What the parameters of a held query must be, by name. */
export const holdSchemas = { index: revision, wait } as const;

export const holdParameters = Object.keys(holdSchemas) as readonly (keyof typeof holdSchemas)[];

/**
 * What to watch, from a query string.
 * @param alsoAllowed parameters that the caller reads itself
 * @throws RegistryError `invalid_parameter` with the parameter
 */
export function parseWatchQuery(raw: Raw, alsoAllowed: readonly string[] = []): WatchQuery {
  return {
    ...parseInstanceFilter(raw, [...serviceFilters, ...Object.keys(watchSchemas), ...alsoAllowed]),
    from: wholeNumber(raw, 'from', revision),
    initial: flag(raw, 'initial'),
  };
}

/** The parameters `index` and `wait`; `undefined` where neither is given. @throws RegistryError `invalid_parameter` */
export function parseHold(raw: Raw): Hold | undefined {
  const after = wholeNumber(raw, 'index', revision);
  if (after !== undefined) return { after, waitMs: optional(raw, 'wait', wait) ?? defaultWaitMs };
  if (raw.wait === undefined) return undefined;
  throw new RegistryError('invalid_parameter', 'wait requires index: the revision of the previous response.', {
    field: 'index',
  });
}
