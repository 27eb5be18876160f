import { RecentMap } from '../../base/recent-map.ts';
import { copyOf } from '../../base/text/own-copy.ts';
import type { Registration } from '../records.ts';
import { estimateJsonMemory, estimateValues } from './memory-estimate.ts';

/** The fields at the end of a registration's JSON text, which instances can share. */
export interface End extends Pick<Registration, 'metadata' | 'ttl'> {
  /** The text of these fields, from the comma before `metadata` to the registration's closing brace. */
  readonly text: string;
  /** The estimated memory of the parsed metadata, which would otherwise be computed again for each instance. */
  readonly metadataBytes: number;
}

/** This text marks the start of an `End`. It cannot occur inside a JSON string, where its quotes would be escaped. */
const begin = ',"metadata":';

/**
 * Longer registrations are not shared, so that a few of them cannot displace many others from the cache. The limit also
 * decides which ends a snapshot writes only once, so a change of it needs a feature level.
 */
export const maxSharedTextLength = 2_000;

/** The estimated memory of a cache entry, without its text and its parsed values. */
const bytesPerEnd = 200;

/**
 * Parses registrations so that those with equal metadata and lease times share the same immutable objects. The cache
 * key is the end of the JSON text, from the metadata on. Instances of one service differ in their ids and addresses,
 * but rarely in that end. In a large fleet, sharing halves the objects that the garbage collector must visit, and a
 * known end is not parsed again.
 */
export class MetadataInterner {
  readonly #known: RecentMap<string, End>;
  #last: End | null = null;

  /** @param maxBytes the limit on the estimated memory of the cache */
  constructor(maxBytes: number) {
    this.#known = new RecentMap(maxBytes, (text, end) => bytesPerEnd + estimateJsonMemory(text, end));
  }

  /**
   * Parses like `JSON.parse`, except that `metadata` and `ttl` may be shared with other registrations.
   * @returns the registration, and the shared end of its text, or `null` if it shares nothing
   * @throws SyntaxError
   */
  read(json: string): { readonly registration: Registration; readonly end: End | null } {
    const end = this.sharedEnd(json);
    if (end === null) return { registration: JSON.parse(json) as Registration, end };
    return { registration: parsedWithEnd(json.slice(0, -end.text.length), end), end };
  }

  /** Returns the end of a registration's text, or `null` if the text has none or is too long to share it. */
  sharedEnd(json: string): End | null {
    return json.length > maxSharedTextLength ? null : this.endOf(json);
  }

  /** Returns the end of a registration's text of any length, or `null` if the text has none. */
  endOf(json: string): End | null {
    const at = positionOfEnd(json);
    return at === undefined ? null : this.#end(json.slice(at));
  }

  #end(text: string): End | null {
    // The previous end is tried first: comparing is faster than hashing, and similar instances often register in a row.
    if (this.#last?.text === text) return this.#last;
    // Only the end's own copy of the text may become a key, because `text` can be a part of a large string.
    const end = this.#known.peek(text) ?? parseEnd(text);
    if (end && !this.#known.get(end.text)) this.#known.set(end.text, end);
    this.#last = end;
    return end;
  }
}

/** Returns where the end of a registration's text begins, if it has one. */
export function positionOfEnd(json: string): number | undefined {
  const at = json.indexOf(begin);
  return at < 0 ? undefined : at;
}

/** Parses the text before an end, and adds the fields of that end. */
export function parsedWithEnd(start: string, end: End): Registration {
  // The end contains the closing brace of the registration, so the text before it needs one brace to be complete.
  const registration = JSON.parse(`${start}}`);
  registration.metadata = end.metadata;
  registration.ttl = end.ttl;
  return registration;
}

/**
 * Parses an end. Returns `null` if the text starts inside another field, or has fields besides `metadata` and `ttl`.
 */
export function parseEnd(text: string): End | null {
  try {
    const { metadata, ttl, ...others } = JSON.parse(`{${text.slice(1)}`) as Partial<Registration>;
    if (!metadata || !ttl || Object.keys(others).length > 0) return null;
    // The text can be a substring of a chunk of a snapshot.
    return { metadata, ttl, text: copyOf(text), metadataBytes: estimateValues(metadata) };
  } catch {
    return null;
  }
}
