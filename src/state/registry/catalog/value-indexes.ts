import { RecentMap } from '../../../shared/base/recent-map.ts';
import { ShardedMap } from '../../../shared/replicated/collections/sharded-map.ts';
import { isFurther } from '../../../shared/replicated/environment-names.ts';
import { interfaceTypesOf } from '../../../shared/replicated/instance-header.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { isWithin } from '../../../shared/replicated/queries/filters.ts';
import { acceptsUnlabelled, namesEnvironment } from '../../../shared/replicated/queries/tags.ts';
import type { Postings } from './postings.ts';
import type { Profile } from './profiles.ts';

/** Maps each value to the posting list of the leases that have it. */
type Index = ShardedMap<Postings<number>>;

/** The metadata keys that are indexed. They have a defined meaning and short values. */
const metadataKinds = ['tags', 'dependencies', 'environment', 'region', 'owner'] as const;

type Kind = (typeof metadataKinds)[number] | 'interface' | 'version' | 'source';

/**
 * With more distinct versions than this, a version range does not use the index, because testing them all would block
 * the event loop. The search then tests instances in slices.
 */
const maxVersionsAsked = 1_000;

/** The candidates that an index gives for one condition of a filter. */
export interface Narrowing {
  /** Lists of lease ids. No id occurs in two lists. */
  readonly lists: readonly (readonly number[])[];
  readonly size: number;
}

/**
 * Inverted indexes over the registration fields that queries use most. A registration is immutable, so the indexes
 * change only when one is added or removed.
 */
export class ValueIndexes {
  readonly #indexes: Readonly<Record<Kind, Index>> = {
    tags: new ShardedMap(),
    dependencies: new ShardedMap(),
    environment: new ShardedMap(),
    region: new ShardedMap(),
    owner: new ShardedMap(),
    interface: new ShardedMap(),
    version: new ShardedMap(),
    source: new ShardedMap(),
  };
  readonly #all = Object.values(this.#indexes);
  /** The lists of recent profiles, so that a start looks up each value once. Any list that ends outdates them. */
  #listsOf = noLists();
  readonly #newPostings: () => Postings<number>;

  constructor(newPostings: () => Postings<number>) {
    this.#newPostings = newPostings;
  }

  add(profile: Profile, member: number): void {
    const known = this.#listsOf.get(profile);
    const lists = known ?? this.#listsFor(profile);
    if (!known) this.#listsOf.set(profile, lists);
    for (const postings of lists) postings.add(member);
  }

  addAll(profile: Profile, members: readonly number[]): void {
    for (const postings of this.#listsFor(profile)) postings.addAll(members);
  }

  #listsFor(profile: Profile): readonly Postings<number>[] {
    const lists: Postings<number>[] = [];
    this.#eachValue(profile, (index, value) => {
      let postings = index.get(value);
      if (!postings) {
        postings = this.#newPostings();
        index.add(value, postings);
      }
      lists.push(postings);
    });
    return lists;
  }

  remove(profile: Profile, member: number): void {
    this.#eachValue(profile, (index, value) => {
      const postings = index.get(value);
      postings?.remove(member);
      if (postings?.size !== 0) return;
      index.delete(value);
      this.#listsOf = noLists();
    });
  }

  /** The number of distinct values in all indexes together. */
  get size(): number {
    let size = 0;
    for (const index of this.#all) size += index.size;
    return size;
  }

  /** Adds a member back to the incomplete posting lists of its values. */
  restore(profile: Profile, member: number): void {
    this.#eachValue(profile, (index, value) => index.get(value)?.restore(member));
  }

  /** Returns how many instances meet the filter's only condition; `null` if the indexes cannot tell. */
  countOf(filter: InstanceFilter): number | null {
    // The list of such a tag also has the instances of other environments, which do not match.
    const tags = [...(filter.tags ?? []), String(filter.metadata?.tags ?? '')];
    if (tags.some((tag) => namesEnvironment(tag) || isFurther(tag))) return null;
    // Several tags or metadata keys need an intersection, which the sizes of their lists do not give.
    const isOne = (filter.tags?.length ?? 1) === 1 && Object.keys(filter.metadata ?? { key: '' }).length === 1;
    const [condition] = isOne ? this.#conditionsOf(filter) : [];
    return condition ? sizeOf(condition) : null;
  }

  /**
   * Returns the smallest candidate set that contains all matches; `null` if no condition has complete posting lists.
   */
  narrowest(filter: InstanceFilter): Narrowing | null {
    let best: Narrowing | null = null;
    for (const condition of this.#conditionsOf(filter)) {
      const size = sizeOf(condition);
      if (best && best.size <= size) continue;
      const lists = condition.map(({ members }) => members).filter((members) => members !== null);
      if (lists.length === condition.length) best = { lists, size };
    }
    return best;
  }

  /** Returns, for each indexed condition of the filter, the disjoint posting lists of the values that meet it. */
  #conditionsOf(filter: InstanceFilter): readonly (readonly Postings<number>[])[] {
    const { tags, dependency, environment, interface: type, version, metadata, source } = filter;
    const conditions: (readonly Postings<number>[])[] = [];
    const take = (kind: Kind, value: string | undefined) => {
      if (value === undefined) return;
      const postings = this.#indexes[kind].get(value);
      conditions.push(postings ? [postings] : []);
    };
    for (const tag of tags ?? []) take('tags', tag);
    take('dependencies', dependency);
    if (!acceptsUnlabelled(filter)) take('environment', environment);
    take('interface', type);
    take('source', source);
    if (version !== undefined && this.#indexes.version.size <= maxVersionsAsked) conditions.push(this.#within(version));
    for (const kind of metadataKinds) if (metadata?.[kind] !== undefined) take(kind, String(metadata[kind]));
    return conditions;
  }

  /**
   * Returns the posting lists of the versions in a range. A fleet has few versions, so this is faster than testing each
   * instance.
   */
  #within(asked: string): Postings<number>[] {
    const within: Postings<number>[] = [];
    for (const [version, postings] of this.#indexes.version.entries())
      if (isWithin(version, asked)) within.push(postings);
    return within;
  }

  /** Calls `take` once for each indexed value of a registration. A registration never repeats a tag or a dependency. */
  #eachValue(profile: Profile, take: (index: Index, value: string) => void): void {
    const { metadata, version, source } = profile;
    const indexes = this.#indexes;
    if (metadata.tags) for (const tag of metadata.tags) take(indexes.tags, tag);
    if (metadata.dependencies) for (const name of metadata.dependencies) take(indexes.dependencies, name);
    if (metadata.environment !== undefined) take(indexes.environment, metadata.environment);
    if (metadata.region !== undefined) take(indexes.region, metadata.region);
    if (metadata.owner !== undefined) take(indexes.owner, metadata.owner);
    for (const type of interfaceTypesOf(profile)) take(indexes.interface, type);
    take(indexes.version, version);
    if (source !== undefined) take(indexes.source, source);
  }
}

function noLists(): RecentMap<Profile, readonly Postings<number>[]> {
  return new RecentMap(100_000, (_, { length }) => length);
}

function sizeOf(condition: readonly Postings<number>[]): number {
  return condition.reduce((sum, { size }) => sum + size, 0);
}
