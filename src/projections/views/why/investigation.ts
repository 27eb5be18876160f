import { collecting } from '../../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { agentService, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { isOfOtherBoot } from '../../../state/registry/drains/hosted-drains.ts';
import { bootedHostsOf } from '../../roster/observations.ts';
import { lapseMs } from '../../roster/roster.ts';
import type { EventReader, ReadBudget } from './event-reader.ts';
import { earliestMsOf, type Loss } from './losses.ts';
import { type FoundOutage, findingOutage, isPassing, type Outage, type OutageQuery } from './outages.ts';
import type { ServicePast } from './past-rosters.ts';
import { shortlyMs } from './timeline.ts';

/** The most events of one service that are replayed, in each direction from the time of the question. */
const maxEvents = 5_000;
const firstEvents = 16;
const bootsBudget = 10;

/** Missing heartbeats are normally noticed within this time. */
export const noticeMs = 120_000;

export interface Sources {
  readonly catalog: ReadonlyCatalog;
  readonly reader: EventReader;
}

export interface Inquiry extends OutageQuery {
  readonly service: string;
  /** The revision at `atMs`, or the last revision. */
  readonly revision: number;
  readonly budget: ReadBudget;
  /** The uses of `expect` for the service. */
  readonly expectations?: readonly ClusterEvent[];
  /** Events outside these times are not needed. */
  readonly fromMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

export interface Investigation extends FoundOutage {
  readonly past: ServicePast;
  /** The events of the service were read back to this time. */
  readonly searchedMs: number;
  /** True if the history has earlier events that were not read. */
  readonly hasEarlier: boolean;
  /** True if the history has later events that were not read. */
  readonly hasLater: boolean;
}

/** The events that one walk has returned so far. */
class Cursor {
  readonly events: RegistryEvent[] = [];
  isComplete = false;
  /** The walk has returned all events as far as this time. */
  reachedMs: number | undefined;
  #isOver = false;
  readonly #walk: ReturnType<EventReader['walk']>;

  constructor(walk: ReturnType<EventReader['walk']>) {
    this.#walk = walk;
  }

  get canContinue(): boolean {
    return !this.#isOver && this.events.length < maxEvents;
  }

  /**
   * Reads until it has four times as many events as before, so that all replays together stay cheap. It pauses earlier
   * at the end of a stretch of the history, because the next event of a quiet service can be weeks away.
   * @param isFarEnough returns whether the caller needs no events beyond a time
   */
  async readMore(isFarEnough: (reachedMs: number) => boolean): Promise<void> {
    const known = this.events.length;
    const wanted = Math.max(firstEvents, 4 * known);
    while (this.canContinue && this.events.length < wanted) {
      const step = await this.#walk.next();
      if (step.done) {
        [this.#isOver, this.isComplete] = [true, step.value];
        return;
      }
      const { events, reachedMs } = step.value;
      this.events.push(...events);
      this.reachedMs = reachedMs ?? events.at(-1)?.atMs;
      // In a crash loop, each replay asks for a little more. Stopping early then would cause many replays.
      const mayStop = reachedMs !== undefined || known < firstEvents;
      if (mayStop && this.reachedMs !== undefined && isFarEnough(this.reachedMs)) return;
      if (reachedMs !== undefined && this.events.length > known) return;
    }
  }
}

/** Reads the events of a service outwards from the time of the question, until they show the whole outage. */
export async function investigate({ catalog, reader }: Sources, inquiry: Inquiry): Promise<Investigation> {
  const { service, revision, budget, atMs, nowMs, expectations = [] } = inquiry;
  const unread = catalog.service(service)?.sorted() ?? [];
  let listed: readonly Instance[] | undefined;
  const earlier = new Cursor(reader.walk({ service, budget, from: revision, direction: -1, limitMs: inquiry.fromMs }));
  const later = new Cursor(
    reader.walk({ service, budget, from: revision + 1, direction: 1, limitMs: inquiry.untilMs }),
  );
  const askedMs = atMs ?? nowMs;
  // The events between these times are needed. Each replay corrects both times.
  let [fromMs, untilMs] = [askedMs - leadMsOf(inquiry), askedMs + noticeMs];
  const needsEarlier = (reachedMs = askedMs) => reachedMs >= fromMs;
  const needsLater = (reachedMs = askedMs) => reachedMs <= untilMs;
  for (;;) {
    if (needsEarlier(earlier.reachedMs)) await earlier.readMore((reachedMs) => !needsEarlier(reachedMs));
    if (later.reachedMs === undefined || needsLater(later.reachedMs)) {
      await later.readMore((reachedMs) => !needsLater(reachedMs));
    }
    const events = earlier.events.toReversed().concat(later.events);
    const searchedMs = (earlier.isComplete ? undefined : earlier.reachedMs) ?? reader.start.startMs;
    const known = { service, events, untilMs: later.isComplete ? nowMs : Math.max(askedMs, later.reachedMs ?? 0) };
    listed ??= await reader.run(collecting([unread]));
    const isAllRead = later.isComplete && inquiry.untilMs === undefined;
    const readRevision = isAllRead ? reader.lastRevision : await revisionBefore(reader, later.reachedMs, revision);
    const past: ServicePast = {
      ...known,
      ...(await reader.run(reconstructing(events, listed, readRevision))),
      boots: inquiry.isForDependent ? [] : await readBoots(reader, events, known.untilMs),
      expectations: expectations.filter(({ at }) => searchedMs <= Date.parse(at) && Date.parse(at) <= known.untilMs),
    };
    const { outage, timeline } = await reader.run(findingOutage(past, inquiry));
    [fromMs, untilMs] = findNeededTimes(inquiry, past, outage, earlier.events.length > 0);
    if (earlier.canContinue && needsEarlier(earlier.reachedMs)) continue;
    if (later.canContinue && needsLater(later.reachedMs)) continue;
    return { outage, timeline, past, searchedMs, hasEarlier: !earlier.isComplete, hasLater: !later.isComplete };
  }
}

/** A vacancy lasts an hour, and the hour before that shows the usual number. A dependency matters only if it is down. */
const leadMsOf = ({ isForDependent }: Inquiry): number => 2 * (isForDependent ? shortlyMs : lapseMs);

/** Returns the times between which the events are needed, given what a replay has found so far. */
function findNeededTimes(
  inquiry: Inquiry,
  past: ServicePast,
  outage: Outage | undefined,
  hasEarlierEvents: boolean,
): [number, number] {
  const { atMs, nowMs } = inquiry;
  const askedMs = atMs ?? nowMs;
  // The latest outage can be of any age, so the search for it goes on until it finds a real one. A service that had
  // no instance at the time of the question may have lost its last one long before.
  const isKnown = past.initial.length > 0 || hasEarlierEvents;
  const isFound = atMs === undefined ? outage && (outage.isCurrent || !isPassing(outage.loss)) : isKnown;
  const signsMs = outage ? Math.min(outage.begin?.atMs ?? -Infinity, earliestMsOf(outage.loss)) : askedMs;
  const endMs = outage ? (outage.end?.atMs ?? Infinity) : askedMs;
  return [isFound && past.unseen === 0 ? signsMs - leadMsOf(inquiry) : -Infinity, endMs + noticeMs];
}

/** Returns the last revision before a time, but at least `least`. */
async function revisionBefore(reader: EventReader, atMs: number | undefined, least: number): Promise<number> {
  return atMs === undefined || least >= reader.lastRevision
    ? least
    : Math.max(least, await reader.revisionAt(atMs - 1));
}

/** Reads the boots of nodes that can have followed a stop among the events. */
async function readBoots(reader: EventReader, events: readonly RegistryEvent[], untilMs: number) {
  const stops = events.filter(({ type }) => type === 'deregistered');
  if (!stops[0]) return [];
  const limitMs = Math.min(untilMs, (stops.at(-1)?.atMs ?? 0) + shortlyMs);
  const walk = { service: agentService, from: stops[0].revision, limitMs, budget: { left: bootsBudget } };
  const boots: RegistryEvent[] = [];
  for await (const batch of reader.walk({ ...walk, direction: 1 }))
    boots.push(...batch.events.filter((event) => event.atMs <= limitMs && bootedHostsOf(event).length > 0));
  return boots;
}

/** Returns the node of a crashed instance if that node has booted between the registration and the report of the crash. */
export async function findBootedNode(
  reader: EventReader,
  { kind, instance, event }: Loss,
): Promise<string | undefined> {
  const node = nodeNameOf(instance.registration);
  if (kind !== 'crash' || !event || node === undefined) return undefined;
  const limitMs = event.atMs - noticeMs;
  const isBoot = (each: RegistryEvent) =>
    each.atMs > limitMs &&
    bootedHostsOf(each).includes(node.toLowerCase()) &&
    isOfOtherBoot(instance, each.instance.registration);
  const walk = { service: agentService, from: event.revision, limitMs, budget: { left: bootsBudget } };
  for await (const batch of reader.walk({ ...walk, direction: -1 })) if (batch.events.some(isBoot)) return node;
  return undefined;
}

/**
 * Finds the instances that were listed before some events. An instance is known from its first event, or from the
 * catalog if it has not changed since `revision`. The events also say how many instances there were in all.
 * @param revision the events are complete up to here, so an instance without one had only the omitted changes of a mass restart
 */
function* reconstructing(
  events: readonly RegistryEvent[],
  listed: readonly Instance[],
  revision: number,
): Sliced<Pick<ServicePast, 'initial' | 'unseen'>> {
  const seen = new Set<string>();
  const initial: Instance[] = [];
  for (const { instance, previous } of events) {
    if (slice.isOver()) yield;
    if (previous && !seen.has(instance.registration.id)) initial.push(previous);
    seen.add(instance.registration.id);
  }
  for (const instance of listed) {
    if (slice.isOver()) yield;
    if (instance.revision <= revision && !seen.has(instance.registration.id)) initial.push(instance);
  }
  const [first] = events;
  if (first?.serviceSize === undefined) return { initial, unseen: 0 };
  const growth = { registered: 1, deregistered: -1, expired: -1, status: 0, updated: 0 }[first.type];
  return { initial, unseen: Math.max(0, first.serviceSize - growth - initial.length) };
}
