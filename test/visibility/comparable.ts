/** Removes from a response what is declared as not hidden: revisions, times, total counts and the ranking of a search. */

import type { Answer } from './channels.ts';

const revisions =
  /revision|^lease_id$|^leader_token$|Index$|^begins_after$|^next(_before)?$|^x-(manifest|consul)-index$|^etag$/;
const times =
  /(^|_)at$|At$|^last_heartbeat|^since$|staleness|copy.age|^searched_back_to$|^date$|lastcontact|^LastContact$|^StableSince$|^interval(s|_seconds)$/;
const others = /request.id|^service_instances$|^content-length$|filtered|visibility$|^keep-alive$|-bin$/;

const isOpen = (key: string) => revisions.test(key) || times.test(key) || others.test(key);

export function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, each]) => (isOpen(key) ? [] : [[key, comparable(each)]])),
  );
}

/** Returns the first place at which two values differ, or `null` if they are equal. */
export function differenceOf(actual: unknown, expected: unknown, path = ''): string | null {
  if (actual === expected) return null;
  const isSameShape =
    [actual, expected].every((each) => typeof each === 'object' && each !== null) &&
    Object(actual).length === Object(expected).length;
  if (!isSameShape)
    return `${path} is ${JSON.stringify(actual)?.slice(0, 600)}, and not ${JSON.stringify(expected)?.slice(0, 600)}`;
  for (const key of Object.keys({ ...Object(actual), ...Object(expected) })) {
    const difference = differenceOf(Object(actual)[key], Object(expected)[key], `${path}.${key}`);
    if (difference) return difference;
  }
  return null;
}

const byText = (one: unknown, other: unknown) => JSON.stringify(one).localeCompare(JSON.stringify(other));

/** Sorts the first list in a body, whose order is a ranking or depends on timing. */
export function unordered(body: Answer['body']): unknown {
  if (Array.isArray(body)) return (comparable(body) as unknown[]).sort(byText);
  return body?.instances ? unordered(body.instances) : body;
}

/**
 * Returns the changes of a page of the history. A move across the boundary is an update in one cluster, and a registration
 * or a removal in the other, so only the number of moves counts. A group with such a move has no actor.
 */
export function changesIn(body: Answer['body']): unknown {
  const changes: object[] | undefined = Array.isArray(body) ? body : body?.changes;
  return changes
    ? unordered(
        changes.map((change) => (JSON.stringify(change).includes('mover-') ? 'a move' : { ...change, actor: null })),
      )
    : body;
}
