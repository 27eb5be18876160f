import semver from 'semver';
import { memoize } from '../../base/memoize.ts';
import { RecentTexts } from '../../base/recent-map.ts';
import { detached } from '../../base/text/own-copy.ts';
import { isServing } from '../conditions.ts';
import { isInDatacenter } from '../datacenters.ts';
import {
  hasInterface,
  type InstanceHeader,
  type MetadataHeader,
  type RegistrationHeader,
  type SharedFields,
} from '../instance-header.ts';
import type { Instance } from '../machine.ts';
import { hasUrlSecrets } from '../metadata-secrets.ts';
import type { InstanceRecord, Metadata, Registration } from '../records.ts';
import type { InstanceFilter, MetadataValue } from './catalog-queries.ts';
import { acceptsUnlabelled, carriesTag, isInEnvironment } from './tags.ts';
import { showsOwn, showsShared, type VisibleFilter } from './visible-filter.ts';

/** Tests whether an instance meets every condition of the filter. */
export function matches(instance: Instance, filter: InstanceFilter): boolean {
  const { registration, leaderToken } = instance;
  return matchesRegistration(registration, statusFor(instance, filter), leaderToken !== undefined, filter);
}

type FilterStatus = NonNullable<InstanceFilter['status']>;

/** Returns the value that the filter's `status` is compared with. */
export function statusFor(instance: Instance | InstanceRecord, filter: InstanceFilter): FilterStatus {
  return filter.status === 'serving' && isServing(instance) ? 'serving' : instance.status;
}

/** Works like `matches` for a record. The status comes from `statusFor`, or is `down` for a removed instance. */
export function matchesAs(
  record: Registration & Pick<InstanceRecord, 'leader'>,
  status: FilterStatus,
  filter: InstanceFilter,
): boolean {
  return matchesRegistration(record, status, record.leader === true, filter);
}

export function matchesRegistration(
  registration: Registration,
  status: FilterStatus,
  isLeader: boolean,
  filter: InstanceFilter,
): boolean {
  return matchesOwn(registration, status, isLeader, filter) && matchesShared(registration, filter);
}

type OwnCondition = 'status' | 'leader' | 'instance_id';
type MetadataCondition = 'environment' | 'dependency' | 'metadata' | 'tags';
type SharedCondition = 'services' | 'source' | 'datacenter' | 'name' | 'interface' | 'version' | MetadataCondition;

// Lookups and watches both use `matchesOwn` and `matchesShared`. A new filter fails to compile until one of them takes it.
// `include_environment` is no condition: a member turns it into the `visibility` of the filter.
null as unknown as keyof InstanceFilter satisfies OwnCondition | SharedCondition | 'include_environment';

/** Tests the conditions in which instances with the same profile can differ. */
export function matchesOwn(
  registration: RegistrationHeader,
  status: FilterStatus,
  isLeader: boolean,
  filter: Pick<VisibleFilter, OwnCondition | 'visibility'>,
): boolean {
  if (filter.visibility && !showsOwn(filter.visibility, registration)) return false;
  if (filter.status !== undefined && filter.status !== status) return false;
  if (filter.leader !== undefined && filter.leader !== isLeader) return false;
  return filter.instance_id === undefined || filter.instance_id === registration.id;
}

/** Tests the conditions that the instances of one version of a service usually meet or miss together. */
export function matchesShared(registration: SharedFields, filter: VisibleFilter): boolean {
  const { name, metadata } = registration;
  if (filter.visibility && !showsShared(filter.visibility, registration)) return false;
  if (filter.services !== undefined && !filter.services.includes(name)) return false;
  if (filter.source !== undefined && filter.source !== registration.source) return false;
  if (!isInDatacenter(registration, filter)) return false;
  if (filter.name !== undefined && !name.startsWith(filter.name)) return false;
  if (!isInEnvironment(metadata, filter.environment) && (metadata.environment || !acceptsUnlabelled(filter)))
    return false;
  if (filter.interface !== undefined && !hasInterface(registration, filter.interface)) return false;
  if (filter.dependency !== undefined && !metadata.dependencies?.includes(filter.dependency)) return false;
  if (filter.version !== undefined && !isWithin(registration.version, filter.version, filter)) return false;
  if (filter.metadata !== undefined && !hasMetadata(metadata, filter.metadata)) return false;
  return filter.tags?.every((tag) => carriesTag(metadata, tag)) ?? true;
}

/** The cache of results for one version range has at most this many versions. */
const maxKnownVersions = 10_000;

interface Range {
  readonly text: string;
  readonly range: semver.Range | null;
  /** Caches whether each version is in the range. A fleet has few versions, so this saves a test for each instance. */
  readonly known: Map<string, boolean>;
}

/** Comparing this many list elements, such as tags, takes about as long as matching one simple instance. */
const comparedPerLook = 50;

/**
 * Estimates the time to match an instance against the filter. The unit is the time for an instance with short lists and
 * a filter with at most a simple version range.
 *
 * Watches that catch up with past events use the estimate to limit their work. They cannot pause like other long work,
 * because each paused watch would keep a page of events in memory.
 */
export function matchingCost(filter: InstanceFilter): (instance: InstanceHeader) => number {
  const { version, tags = [], dependency, metadata: conditions = {} } = filter;
  const ofVersion = version === undefined ? 1 : (parseVersionRange(version)?.set.length ?? 1);
  const keys = Object.keys(conditions);
  if (tags.length === 0 && dependency === undefined && keys.length === 0) return () => ofVersion;
  return ({ registration: { metadata } }) => {
    let compared = tags.length * (metadata.tags?.length ?? 0);
    if (dependency !== undefined) compared += metadata.dependencies?.length ?? 0;
    for (const key of keys) {
      const own = (metadata as Metadata)[key];
      if (Array.isArray(own)) compared += own.length;
    }
    return ofVersion + Math.floor(compared / comparedPerLook);
  };
}

/**
 * The version range that was used last. A filter is tested against many instances in a row, and parsing its range costs
 * more than testing a version.
 */
let lastRange: Range = { text: '', range: null, known: new Map() };

/**
 * Caches parsed version ranges, so that a request does not parse its range again after validation. Parsing one range
 * can take half a millisecond.
 */
const parsed = memoize(new RecentTexts<{ readonly range: semver.Range | null }>(500), (text: string) => {
  try {
    return { range: new semver.Range(detached(text)) };
  } catch {
    // The constructor reports an invalid range only by throwing.
    return { range: null };
  }
});

/**
 * Parses a version or a range of versions, and returns `null` if the text is neither. A pre-release is in a range only
 * if the range names a pre-release of the same version.
 */
export function parseVersionRange(text: string): semver.Range | null {
  return parsed(text).range;
}

const compiled = new WeakMap<InstanceFilter, semver.Range | null>();

/** Parses the version range of a filter that will be used for a long time, so that this happens only once. */
export function compile(filter: InstanceFilter): void {
  if (filter.version !== undefined) compiled.set(filter, parseVersionRange(filter.version));
}

/**
 * Tests whether a version matches the version filter `asked`. An exact version with build metadata, such as `1.2.3+5`,
 * matches only itself. Every other filter is a semver range, which ignores build metadata.
 * @param filter the filter that contains `asked`, in case `compile` has already parsed its range
 */
export function isWithin(version: string, asked: string, filter?: InstanceFilter): boolean {
  if (version === asked) return true;
  if (asked.includes('+') && /^\d[\w.+-]*$/.test(asked) && semver.valid(asked) !== null) return false;
  if (lastRange.text !== asked) {
    lastRange = { text: asked, range: (filter && compiled.get(filter)) ?? parseVersionRange(asked), known: new Map() };
  }
  const { range, known } = lastRange;
  let within = known.get(version);
  if (within === undefined) {
    within = range?.test(version) === true;
    if (known.size < maxKnownVersions) known.set(version, within);
  }
  return within;
}

export function hasMetadata(metadata: MetadataHeader, asked: Readonly<Record<string, MetadataValue>>): boolean {
  return Object.entries(asked).every(([key, given]) => {
    const value = String(given);
    if (key === 'tags') return carriesTag(metadata, value);
    if (!Object.hasOwn(metadata, key)) return false;
    const own = (metadata as Metadata)[key];
    return Array.isArray(own) ? own.some((item) => isSaid(item, value)) : isSaid(own, value);
  });
}

/**
 * Compares a metadata value with the text of a filter. Strings, numbers, booleans and null match their text form, and
 * objects never match. Neither does a URL with a secret, or a reader could test guesses.
 */
function isSaid(own: unknown, value: string): boolean {
  return typeof own === 'object' ? own === null && value === 'null' : String(own) === value && !hasUrlSecrets(value);
}
