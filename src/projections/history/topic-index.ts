import { RecentMap } from '../../shared/base/recent-map.ts';
import { RecentWeakMap } from '../../shared/base/recent-weak-map.ts';
import { OneAtATime } from '../../shared/base/runtime/one-at-a-time.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import type { Profile } from '../../state/registry/catalog/profiles.ts';
import { type Change, StatusRun } from '../../state/registry/catalog/status-runs.ts';
import { isOmitted } from './omitted-events.ts';
import { everyEvent, type Topic, type TopicKind, topicsFor, visitTopics } from './watching.ts';

/*
 * The index divides the revisions into sections of equal length. A section has one 32-bit entry for each topic of each
 * of its events. The upper bits of an entry are a hash of the topic, called its mark, and the lower bits are the event's
 * place in the section. The entries are sorted, so a binary search finds the events of a topic.
 */

/** This is a power of two, so that a place fills the lower bits of an entry. */
export const eventsPerSection = 1_024;

/** The estimated memory of a section without its entries. */
const bytesPerSection = 300;

/** An event with more topics gets only the mark of its service and `manyTopics`, which limits the size of a section. */
const maxTopics = 32;

/** The most binary searches that one call of `candidates` makes, unless a single section needs more. */
const maxSearches = 4_000;

/** Sorting a section takes as long as this many binary searches. */
const searchesPerSort = 500;

const markBits = -eventsPerSection;

const markOf = (topic: Topic): number => hashOfText(topic) & markBits;

const hashOfKind: Readonly<Record<TopicKind, number>> = {
  service: hashOfText('service '),
  tag: hashOfText('tag '),
  dependency: hashOfText('dependency '),
};

/** Every watch by tag or dependency must check the events with this mark. */
const manyTopics = markOf('many topics');

interface Section {
  /** The section has the events after this revision. A section from the archive can lack events at both ends. */
  readonly startRevision: number;
  readonly lastRevision: number;
  readonly entries: Int32Array;
  /** The first search sorts the entries, because no watch ever reads most sections. */
  isSorted: boolean;
}

/** The events that may concern a watch. Different topics can have the same mark, so the caller must check each event. */
export interface Candidates {
  readonly revisions: readonly number[];
  /** No other event up to this revision concerns the watch. */
  readonly through: number;
}

/** The stored events from which the index fills the sections that it lacks. */
interface StoredEvents {
  readonly startRevision: number;
  around(revision: number, client?: string): Promise<readonly RegistryEvent[] | null>;
}

/**
 * Finds the events of a service, a tag or a dependency, so that a watch that is far behind need not load the other
 * events. The index is a cache in memory. It lacks the latest events until they fill a section.
 */
export class TopicIndex {
  /** Section 0 begins after this revision. Earlier sections have negative numbers. */
  readonly #startRevision: number;
  readonly #sections: RecentMap<number, Section>;
  /** Sections are filled one at a time, so that watches that need the same section read its events only once. */
  readonly #fillings = new OneAtATime();
  /** The number of the section that receives the next event. */
  #openNumber = 0;
  #openEntries: number[] = [];
  #last: { readonly name: string; readonly metadata: object; readonly marks: readonly number[] } | undefined;
  /** The marks of a routine change follow from the profile alone. */
  readonly #marksOfProfiles = new RecentWeakMap<Profile, readonly number[]>(20_000);

  constructor(startRevision: number, maxBytes: number) {
    this.#startRevision = startRevision;
    this.#sections = new RecentMap(maxBytes, (_, { entries }) => bytesPerSection + entries.byteLength);
  }

  /** Adds the change of the next revision. */
  add(change: Change): void {
    if (change instanceof StatusRun) this.#addRun(change);
    else this.#add(change.revision, this.#marksOf(change));
  }

  #addRun(run: StatusRun): void {
    let revision = run.firstRevision;
    for (const { profile } of run.registrations) {
      let marks = this.#marksOfProfiles.get(profile);
      if (!marks) {
        marks = marksOf(run.eventOf(revision));
        this.#marksOfProfiles.set(profile, marks);
      }
      this.#add(revision++, marks);
    }
  }

  #add(revision: number, marks: readonly number[]): void {
    const place = (revision - this.#startOf(this.#openNumber) - 1) | 0;
    for (const mark of marks) this.#openEntries.push(mark + place);
    if (place < eventsPerSection - 1) return;
    this.#keep(this.#openNumber++, revision - eventsPerSection, revision, this.#openEntries);
    this.#openEntries = [];
  }

  /**
   * Finds the candidates after the revision `position`, in order. The search ends at the first revision that the index
   * lacks, or with the section in which it has found `enough` candidates. If the index cannot help, `through` is
   * `position`.
   */
  candidates(position: number, filter: InstanceFilter, enough: number): Candidates {
    const revisions: number[] = [];
    const marks = this.#numberAfter(position) < this.#openNumber ? marksFor(filter) : null;
    let through = position;
    for (let searches = 0; marks && searches < maxSearches && revisions.length < enough; searches += marks.length + 1) {
      const number = this.#numberAfter(through);
      const section = this.#sections.get(number);
      if (!section || through < section.startRevision || through >= section.lastRevision) break;
      if (!section.isSorted) searches += searchesPerSort;
      const firstRevision = this.#startOf(number) + 1;
      for (const place of placesOf(section, marks, through + 1 - firstRevision)) revisions.push(firstRevision + place);
      through = section.lastRevision;
    }
    return { revisions, through };
  }

  /** Whether `fill` would help a watch at this position. */
  lacks(position: number, filter: InstanceFilter): boolean {
    const number = this.#numberAfter(position);
    return number < this.#openNumber && !this.#sections.get(number) && marksFor(filter) !== null;
  }

  /**
   * Builds the section that follows the revision `position` from stored events. The index lacks a section if its events
   * are older than the member's snapshot, or if it was dropped to save memory.
   */
  fill(position: number, stored: StoredEvents, client?: string): Promise<void> {
    const number = this.#numberAfter(position);
    return this.#fillings.run(client, async () => {
      if (this.#sections.get(number)) return;
      const [start, end] = [this.#startOf(number), this.#startOf(number + 1)];
      const startRevision = Math.max(start, stored.startRevision);
      const entries: number[] = [];
      let last = startRevision;
      while (last < end) {
        const page = await stored.around(last + 1, client);
        const events = page?.filter(({ revision }) => revision > last && revision <= end) ?? [];
        // The topics of an omitted event are unknown, so the index must not let a watch skip it.
        if (events.length === 0 || events.some(isOmitted)) break;
        for (const event of events) for (const mark of marksOf(event)) entries.push(mark + event.revision - start - 1);
        last += events.length;
      }
      this.#keep(number, startRevision, last, entries);
    });
  }

  /** After a cold start, the events of a service follow each other, and most of them have the same topics. */
  #marksOf(event: RegistryEvent): readonly number[] {
    const { instance, previous } = eventHeaderOf(event);
    const { name, metadata } = instance.registration;
    if (previous && previous.registration.metadata !== metadata) return marksOf(event);
    if (this.#last?.metadata !== metadata || this.#last.name !== name)
      this.#last = { name, metadata, marks: marksOf(event) };
    return this.#last.marks;
  }

  #keep(number: number, startRevision: number, lastRevision: number, entries: readonly number[]): void {
    this.#sections.set(number, { startRevision, lastRevision, entries: new Int32Array(entries), isSorted: false });
  }

  #numberAfter(position: number): number {
    return Math.floor((position - this.#startRevision) / eventsPerSection);
  }

  #startOf(number: number): number {
    return this.#startRevision + number * eventsPerSection;
  }
}

/** Every applied event passes through this function, so it hashes the parts of a topic without building its text. */
function marksOf(event: RegistryEvent): readonly number[] {
  const marks: number[] = [];
  visitTopics(event, (kind, name) => {
    if (marks.length <= maxTopics) marks.push(hashOfText(name, hashOfKind[kind]) & markBits);
  });
  return marks.length <= maxTopics ? marks : [...marks.slice(0, 1), manyTopics];
}

/** Returns the marks of which every event that concerns the filter has one, or `null` if any event can concern it. */
function marksFor(filter: InstanceFilter): readonly number[] | null {
  const topics = topicsFor(filter);
  if (topics.includes(everyEvent)) return null;
  return filter.services ? topics.map(markOf) : [manyTopics, ...topics.map(markOf)];
}

/** Returns the distinct places, from `firstPlace` on and in order, of the events that have one of the marks. */
function placesOf(section: Section, marks: readonly number[], firstPlace: number): readonly number[] {
  const { entries } = section;
  if (!section.isSorted) entries.sort();
  section.isSorted = true;
  const places = new Set<number>();
  for (const mark of marks) {
    const found = entries.subarray(
      lowerBound(entries, mark + firstPlace),
      lowerBound(entries, mark + eventsPerSection),
    );
    for (const entry of found) places.add(entry - mark);
  }
  return [...places].sort((one, other) => one - other);
}
