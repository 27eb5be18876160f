import { z } from 'zod';
import type { HistoryQuery } from '../history.ts';
import type { SearchQuery } from '../overview.ts';
import { parseWith } from '../validation/validation.ts';
import {
  flag,
  listSchemas,
  optional,
  parseInstanceFilter,
  type Raw,
  refuseUnknown,
  repeated,
  revision,
  truth,
  wholeFrom,
  wholeNumber,
} from './queries.ts';
import { changeTypes, serviceFilters } from './query-parameters.ts';

const changeType = z.enum(changeTypes, {
  error: `must be ${changeTypes.slice(0, -1).join(', ')} or ${changeTypes.at(-1)}`,
});

const time = z.iso.datetime({
  offset: true,
  error: 'must be a time as text, such as 2026-01-01T12:00:00Z (in a URL, write + as %2B)',
});

/** The valid values of the parameters of the history that are not filters. */
export const historySchemas = {
  type: z.array(changeType),
  since: time,
  until: time,
  before: revision,
  grouped: truth,
} as const;

/**
 * @param alsoAllowed parameters that the caller reads itself
 * @throws RegistryError `invalid_parameter` with the parameter
 */
export function parseHistoryQuery(raw: Raw, alsoAllowed: readonly string[] = []): HistoryQuery {
  return {
    ...parseInstanceFilter(raw, [...serviceFilters, ...Object.keys(historySchemas), 'limit', ...alsoAllowed]),
    types: repeated(raw, 'type', changeTypes.length, (values) =>
      values.map((value) => parseWith(changeType, value, 'invalid_parameter', 'type')),
    ),
    since: optional(raw, 'since', time),
    until: optional(raw, 'until', time),
    before: wholeNumber(raw, 'before', revision),
    grouped: flag(raw, 'grouped'),
    limit: wholeNumber(raw, 'limit', listSchemas.limit),
  };
}

export const defaultSearchLimit = 10;

/** The valid values of the parameters of a search. */
export const searchSchemas = {
  q: z.string('must be a text').trim().min(1, 'must not be empty').max(512, 'must have at most 512 characters'),
  limit: wholeFrom(1, 100),
} as const;

/** As `parseHistoryQuery`. */
export function parseSearchQuery(raw: Raw, alsoAllowed: readonly string[] = []): SearchQuery {
  refuseUnknown(raw, [...Object.keys(searchSchemas), ...alsoAllowed]);
  return {
    text: optional({ q: '', ...raw }, 'q', searchSchemas.q) ?? '',
    limit: wholeNumber(raw, 'limit', searchSchemas.limit),
  };
}
