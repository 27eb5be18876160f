import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { disturbances } from '../../../shared/model/causes/disturbances.ts';
import type { Fact } from '../../../shared/model/causes/explanation.ts';
import type { RefusedHeartbeats } from '../../../shared/model/causes/refused-heartbeats.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isRemoval } from '../../roster/observations.ts';
import { isInPastOf } from '../preview-boundary.ts';
import type { FailedDependency } from './dependencies.ts';
import { continuesDrain, earliestMsOf, type Loss } from './losses.ts';
import { nodeClauseOf } from './node-cause.ts';
import { findingLast, type Outage } from './outages.ts';
import {
  clauseOf,
  labelOf,
  refusalClauseOf,
  releaseClauseOf,
  removalClauseOf,
  sentence,
  silenceClauseOf,
  updateClauseOf,
} from './sentences.ts';
import { shortlyMs } from './timeline.ts';

/** An explanation has at most this many facts of each sort, so that it stays a few lines long. */
const maxOfSort = 3;
const maxEffects = 5;
const maxDependencies = 10;

export interface Findings {
  readonly outage: Outage;
  /** The events of the service, oldest first. */
  readonly events: readonly RegistryEvent[];
  readonly chain: readonly FailedDependency[];
  readonly affected: readonly Loss[];
  readonly clusterEvents: readonly ClusterEvent[];
  readonly refusal: RefusedHeartbeats | undefined;
}

/** Selects the facts that explain an outage. */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export function* collectingFacts({
  outage,
  events,
  chain,
  affected,
  clusterEvents,
  refusal,
}: Findings): Sliced<readonly Fact[]> {
  const facts = new Map<RegistryEvent, Fact>();
  const add = (kind: Fact['kind'], event: RegistryEvent | undefined, clause: string) => {
    if (!event || facts.has(event)) return;
    const { atMs, actor, instance } = event;
    const service = instance.registration.name;
    const text = sentence(service === outage.loss.instance.registration.name ? clause : `in ${service}, ${clause}`);
    facts.set(event, { kind, at: formatTimestamp(atMs), service, ...(actor && { actor }), text });
  };
  const addLoss = (kind: Fact['kind'], loss: Loss) => {
    const ofNode = nodeClauseOf(loss);
    const clause = ofNode ? `instance ${labelOf(loss.instance)} stopped serving, because ${ofNode}` : clauseOf(loss);
    add(kind, loss.event, loss === outage.loss && refusal ? silenceClauseOf(loss.instance) : clause);
  };
  const { loss, losses, loop, end, timeline } = outage;
  const [first = loss] = losses;
  for (const each of [first, loss, ...losses.slice(1).slice(1 - maxOfSort)])
    addLoss('evidence', yield* findingBeginning(each, events));
  if (loop) addLoss('effect', loop.latest);
  if (outage.laterFailure) addLoss('effect', outage.laterFailure);
  if (loss.removal) add('effect', loss.removal, removalClauseOf(loss.removal));
  if (end?.instance) add('effect', end, endClauseOf(end));

  const lastRevision = Math.max(outage.begin?.revision ?? 0, loss.event?.revision ?? 0);
  const beganMs = outage.begin?.atMs ?? Number.NaN;
  const fromMs = Math.min(beganMs, earliestMsOf(loss)) - shortlyMs;
  const isBefore = (event: RegistryEvent | undefined) =>
    !!event && event.revision <= lastRevision && event.atMs >= fromMs;
  const release =
    loss.release ?? timeline.releases[yield* findingLast(timeline.releases, ({ event }) => isBefore(event))];
  if (release) add('change', release.event, releaseClauseOf(release));
  const isPlanned = ({ kind, event }: Loss) => (kind === 'stop' || kind === 'drain') && isBefore(event);
  const planned =
    timeline.losses[
      yield* findingLast(timeline.losses, (each) => isPlanned(each) && !losses.slice(-maxOfSort).includes(each))
    ];
  if (planned) addLoss('change', yield* findingBeginning(planned, events));
  const undone = planned?.kind === 'drain' && !planned.removal ? planned.end : undefined;
  if (undone?.instance && !isRemoval(undone) && !undone.instance.maintenance?.draining)
    add('change', undone, endClauseOf(undone));
  for (
    let at = (yield* findingLast(events, isBefore)) + 1, updates = 0;
    updates < maxOfSort && isBefore(events[--at]);
  ) {
    if (slice.isOver(events[at]?.type === 'updated' ? longStep : 1)) yield;
    const event = events[at] as RegistryEvent;
    const clause = timeline.includes(event.instance) && updateClauseOf(event);
    if (clause) add('change', event, clause);
    if (clause) updates++;
  }

  for (const cause of chain.slice(-maxDependencies).flatMap((each) => each.outage?.loss ?? [])) {
    addLoss('change', cause);
    if (cause.release) add('change', cause.release.event, releaseClauseOf(cause.release));
  }
  for (const failure of affected.slice(0, maxEffects)) addLoss('effect', failure);

  const ofRegistry = clusterEvents.filter((event) => startMsOf(event) <= beganMs && Date.parse(event.at) >= fromMs);
  const ofServices = [...facts].sort(([one], [other]) => one.revision - other.revision).map(([, fact]) => fact);
  const { name: service } = loss.instance.registration;
  const refused: Fact[] = refusal
    ? [
        {
          kind: 'evidence',
          at: formatTimestamp(refusal.firstMs),
          service,
          text: sentence(refusalClauseOf(refusal, loss.instance)),
        },
      ]
    : [];
  return [...factsOfRegistry(ofRegistry), ...refused, ...ofServices];
}

/**
 * A failure or a new process during a drain splits the drain into several losses. Returns the loss with the event that
 * began its drain, which can be that of a predecessor with another id.
 */
function* findingBeginning(loss: Loss, events: readonly RegistryEvent[]): Sliced<Loss> {
  const { kind, event, instance } = loss;
  if (kind !== 'drain' || !event || !continuesDrain(event)) return loss;
  const begins = (each: RegistryEvent): boolean =>
    each.revision < event.revision &&
    isInPastOf(instance.registration.metadata.environment, each) &&
    !!each.instance.maintenance?.draining &&
    !continuesDrain(each);
  const isAtSameTime = (each: RegistryEvent): boolean => each.atMs === instance.maintenance?.drainedAtMs;
  const isOwn = (each: RegistryEvent): boolean => each.instance.registration.id === instance.registration.id;
  const beginning =
    events[yield* findingLast(events, (each) => begins(each) && isOwn(each))] ??
    events[yield* findingLast(events, (each) => begins(each) && isAtSameTime(each))];
  return { ...loss, event: beginning, instance: beginning?.instance ?? instance };
}

function endClauseOf({ type, instance, previous, actor }: RegistryEvent): string {
  const [label, version] = [labelOf(instance), statedVersion(instance.registration.version)];
  if (type === 'deregistered' || type === 'expired') return `instance ${label} was removed, and other instances served`;
  if (previous?.maintenance?.draining) return `instance ${label} was undrained${actor ? ` by ${actor}` : ''}`;
  return `instance ${label} was up${previous ? ' again' : ''}${version ? `, with version ${version}` : ''}`;
}

export function startMsOf({ at, since = at }: ClusterEvent): number {
  return Date.parse(since);
}

/** Returns the latest problems of the registry. A change of the leader or of the members alone harms no service. */
export function factsOfRegistry(events: readonly ClusterEvent[]): readonly Fact[] {
  return events
    .filter(({ type }) => disturbances.has(type))
    .slice(-maxOfSort)
    .map(({ at, text }) => ({ kind: 'change', at, text }));
}
