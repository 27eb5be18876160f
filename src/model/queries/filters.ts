import semver from 'semver';
import { madeOnce } from '../../base/made-once.ts';
import { RecentMap } from '../../base/recent-map.ts';
import type { Instance } from '../machine.ts';
import type { Metadata, QueryableStatus, Registration } from '../records.ts';
import type { InstanceFilter, MetadataValue } from '../service.ts';

/** Whether an instance meets every condition of the filter. */
export function matches({ registration, status }: Instance, filter: InstanceFilter): boolean {
  return matchesAs(registration, status, filter);
}

/** As `matches`, for an instance in the status that it is asked about: one that is no longer listed is `down`. */
export function matchesAs(registration: Registration, status: QueryableStatus, filter: InstanceFilter): boolean {
  const { name, id, interfaces, metadata } = registration;
  if (filter.services !== undefined && !filter.services.includes(name)) return false;
  if (filter.status !== undefined && filter.status !== status) return false;
  if (filter.instance_id !== undefined && filter.instance_id !== id) return false;
  if (filter.name !== undefined && !name.startsWith(filter.name)) return false;
  if (filter.environment !== undefined && filter.environment !== metadata.environment) return false;
  if (filter.interface !== undefined && !Object.hasOwn(interfaces, filter.interface)) return false;
  if (filter.dependency !== undefined && !metadata.dependencies?.includes(filter.dependency)) return false;
  if (filter.version !== undefined && !isWithin(registration.version, filter.version, filter)) return false;
  if (filter.metadata !== undefined && !hasAll(metadata, filter.metadata)) return false;
  return filter.tags?.every((tag) => metadata.tags?.includes(tag) === true) ?? true;
}

/** Versions whose answer is kept beside the range that they were asked about. */
const maxKnownVersions = 10_000;

interface Range {
  readonly text: string;
  readonly range: semver.Range | null;
  /** A fleet has few versions: each is asked about once and not for each instance. */
  readonly known: Map<string, boolean>;
}

/** Elements of lists that are compared in the time for an instance with short lists. */
const comparedPerLook = 50;

/**
 * Time to match an instance, relative to one with short lists and a filter without a complicated range of versions.
 * For watches that catch up. They do not work in slices, because each would keep a page of events during its pauses.
 */
export function matchingCost(filter: InstanceFilter): (instance: Instance) => number {
  const { version, tags = [], dependency, metadata: conditions = {} } = filter;
  const ofVersion = version === undefined ? 1 : (rangeOf(version)?.set.length ?? 1);
  const keys = Object.keys(conditions);
  if (tags.length === 0 && dependency === undefined && keys.length === 0) return () => ofVersion;
  return ({ registration: { metadata } }) => {
    let compared = tags.length * (metadata.tags?.length ?? 0);
    if (dependency !== undefined) compared += metadata.dependencies?.length ?? 0;
    for (const key of keys) {
      const own = metadata[key];
      if (Array.isArray(own)) compared += own.length;
    }
    return ofVersion + Math.floor(compared / comparedPerLook);
  };
}

/** A filter is asked of many instances in a row, and parsing its range costs more than asking it. */
let lastRange: Range = { text: '', range: null, known: new Map() };

/** Ranges between the validation of a request and its use: parsing one may take half a millisecond. */
const parsed = madeOnce(new RecentMap<string, { readonly range: semver.Range | null }>(500), (text) => {
  try {
    return { range: new semver.Range(text) };
  } catch {
    // The library has no other way to reject a text.
    return { range: null };
  }
});

/** `null` for what is no version and no range of versions. A pre-release is in a range that names one of its version. */
export function rangeOf(text: string): semver.Range | null {
  return parsed(text).range;
}

const compiled = new WeakMap<InstanceFilter, semver.Range | null>();

/** Parses the version range of a filter that will be used for a long time, so that this happens only once. */
export function compile(filter: InstanceFilter): void {
  if (filter.version !== undefined) compiled.set(filter, rangeOf(filter.version));
}

/**
 * A whole version means itself, build included where it names one; everything else is a range, in which builds do not count.
 * @param filter that `asked` belongs to: its range may be compiled
 */
export function isWithin(version: string, asked: string, filter?: InstanceFilter): boolean {
  if (version === asked) return true;
  if (asked.includes('+') && /^\d[\w.+-]*$/.test(asked) && semver.valid(asked) !== null) return false;
  if (lastRange.text !== asked) {
    lastRange = { text: asked, range: (filter && compiled.get(filter)) ?? rangeOf(asked), known: new Map() };
  }
  const { range, known } = lastRange;
  let within = known.get(version);
  if (within === undefined) {
    within = range?.test(version) === true;
    if (known.size < maxKnownVersions) known.set(version, within);
  }
  return within;
}

function hasAll(metadata: Metadata, asked: Readonly<Record<string, MetadataValue>>): boolean {
  return Object.entries(asked).every(([key, given]) => {
    const value = String(given);
    if (!Object.hasOwn(metadata, key)) return false;
    const own = metadata[key];
    return Array.isArray(own) ? own.some((item) => isSaid(item, value)) : isSaid(own, value);
  });
}

/** Texts, numbers and truth values are asked for as they are written; objects cannot be. */
function isSaid(own: unknown, value: string): boolean {
  return typeof own === 'object' ? own === null && value === 'null' : String(own) === value;
}
