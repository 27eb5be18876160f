import { collecting } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering, finding, groupingBy } from '../../../shared/base/slices.ts';
import type { Refusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { agentService, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { isOfOtherBoot } from '../../../state/registry/drains/hosted-drains.ts';
import { bootedHostsOf } from '../../roster/observations.ts';
import type { ProjectedState } from '../../roster/projected-state.ts';
import { lapseMs } from '../../roster/roster.ts';
import type { Records } from '../verdict/index.ts';
import type { EventReader, ReadBudget, Walk } from './event-reader.ts';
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

/** Everything that one explanation reads. */
export interface Sources extends Records {
  readonly refusals: Refusals;
  readonly clusterEvents: readonly ClusterEvent[];
  readonly reader: EventReader;
  readonly state: Pick<ProjectedState, 'claims' | 'position'>;
}

export interface Inquiry extends OutageQuery {
  readonly service: string;
  /** The revision at `atMs`, or the last revision. */
  readonly revision: number;
  readonly budget: ReadBudget;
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

  constructor(reader: EventReader, walk: Walk) {
    this.#walk = reader.walk(walk);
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
export async function investigate(sources: Sources, inquiry: Inquiry): Promise<Investigation> {
  const { catalog, reader, clusterEvents } = sources;
  const { service, revision, budget, atMs, nowMs, isForDependent } = inquiry;
  const stated = clusterEvents.filter((each) => each.type === 'expected' && each.service === service);
  const unread = catalog.service(service)?.sorted() ?? [];
  let listed: readonly Instance[] | undefined;
  const earlier = new Cursor(reader, { service, budget, from: revision, direction: -1, limitMs: inquiry.fromMs });
  const later = new Cursor(reader, { service, budget, from: revision + 1, direction: 1, limitMs: inquiry.untilMs });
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
    const isRead = (ms: number): boolean => searchedMs <= ms && ms <= known.untilMs;
    const past: ServicePast = {
      ...known,
      ...(await reader.run(reconstructing(events, listed, readRevision))),
      boots: isForDependent ? [] : await readBoots(reader, events, known.untilMs),
      expectations: stated.filter(({ at }) => !isForDependent && isRead(Date.parse(at))),
    };
    const found = await reader.run(findingOutage(sources, past, inquiry));
    [fromMs, untilMs] = findNeededTimes(inquiry, past, found.outage);
    if (earlier.canContinue && needsEarlier(earlier.reachedMs)) continue;
    if (later.canContinue && needsLater(later.reachedMs)) continue;
    return { ...found, past, searchedMs, hasEarlier: !earlier.isComplete, hasLater: !later.isComplete };
  }
}

/** A vacancy lasts an hour, and the hour before that shows the usual number. A dependency matters only if it is down. */
const leadMsOf = ({ isForDependent }: Inquiry): number => 2 * (isForDependent ? shortlyMs : lapseMs);

/** Returns the times between which the events are needed, given what a replay has found so far. */
function findNeededTimes(inquiry: Inquiry, past: ServicePast, outage: Outage | undefined): [number, number] {
  const { atMs, nowMs } = inquiry;
  const askedMs = atMs ?? nowMs;
  // The latest outage can be of any age, so the search for it goes on until it finds a real one. A service that had
  // no instance at the time of the question may have lost its last one long before.
  const isKnown = past.initial.length > 0 || (past.events[0]?.revision ?? Infinity) <= inquiry.revision;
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
  const read = await reader.read({ ...walk, direction: 1 });
  return reader.run(filtering(read.events, (event) => event.atMs <= limitMs && bootedHostsOf(event).length > 0));
}

/** Returns the node of a crashed instance if that node has booted between the registration and the report of the crash. */
export async function findBootedNode(reader: EventReader, loss: Loss): Promise<string | undefined> {
  const { kind, instance, event } = loss;
  const node = nodeNameOf(instance.registration);
  if (kind !== 'crash' || !event || node === undefined) return undefined;
  const limitMs = event.atMs - noticeMs;
  const isBoot = (each: RegistryEvent) =>
    each.atMs > limitMs &&
    bootedHostsOf(each).includes(node.toLowerCase()) &&
    isOfOtherBoot(instance, each.instance.registration);
  const walk = { service: agentService, from: event.revision, limitMs, budget: { left: bootsBudget } };
  const { events } = await reader.read({ ...walk, direction: -1 });
  return (await reader.run(finding(events, isBoot))) && node;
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
  const byId = yield* groupingBy(events, ({ instance }) => instance.registration.id);
  const unchanged = yield* filtering(listed, (each) => each.revision <= revision && !byId.has(each.registration.id));
  const initial = [...byId.values()].flatMap(([own]) => own?.previous ?? []).concat(unchanged);
  const [first] = events;
  if (first?.serviceSize === undefined) return { initial, unseen: 0 };
  const growth = { registered: 1, deregistered: -1, expired: -1, status: 0, updated: 0 }[first.type];
  return { initial, unseen: Math.max(0, first.serviceSize - growth - initial.length) };
}
