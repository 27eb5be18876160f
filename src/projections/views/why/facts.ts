/** Lists the `facts` of an explanation: the first signs of an outage, what changed before it, and what followed from it. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering } from '../../../shared/base/slices.ts';
import { phrase, toSentence, type Wording } from '../../../shared/base/text/phrases.ts';
import { disturbances } from '../../../shared/model/causes/disturbances.ts';
import type { Fact, RecordedChange } from '../../../shared/model/causes/explanation.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isRemoval } from '../../roster/observations.ts';
import { isInPastOf } from '../service-past.ts';
import { continuesDrain, type Loss, nameOf } from './losses.ts';
import { nodeClauseOf } from './node-cause.ts';
import { clauseOf, labelOf, refusalClauseOf, removalClauseOf, silenceClauseOf } from './sentences.ts';
import type { Story } from './summary.ts';

/** An explanation has at most this many facts of each sort. */
const maxOfSort = 3;
const maxEffects = 5;

/** @param events the events of the service, oldest first */
export function* collectingFacts(story: Story, events: readonly RegistryEvent[]): Sliced<readonly Fact[]> {
  const { outage, chain, affected } = story;
  const { loss, losses, loop, end, laterFailure } = outage;
  const { refusal } = story.own;
  const facts = new Map<RegistryEvent, Fact>();
  const add = (kind: Fact['kind'], event: RegistryEvent | undefined, clause: Wording) => {
    if (!event || facts.has(event)) return;
    const { atMs, actor, instance } = event;
    const service = instance.registration.name;
    const { text } = toSentence(service === nameOf(loss) ? clause : phrase`in ${service}, ${clause}`);
    facts.set(event, { kind, at: formatTimestamp(atMs), service, ...(actor && { actor }), text });
  };
  const addLoss = (kind: Fact['kind'], each: Loss) => {
    const ofNode = nodeClauseOf(each);
    const clause = ofNode ? `instance ${labelOf(each.instance)} stopped serving, because ${ofNode}` : clauseOf(each);
    add(kind, each.event, each === loss && refusal ? silenceClauseOf(each.instance) : clause);
  };
  for (const each of [losses[0] ?? loss, loss, ...losses.slice(1).slice(1 - maxOfSort)])
    addLoss('evidence', yield* findingBeginning(each, events));
  const causes = chain.flatMap((dependency) => dependency.outage?.loss ?? []);
  for (const each of causes) addLoss('change', each);
  for (const { release } of [loss, ...causes])
    add('change', release, `version ${release?.instance.registration.version} was deployed`);
  for (const each of [loop?.latest, laterFailure, ...affected.slice(0, maxEffects)]) if (each) addLoss('effect', each);
  if (loss.removal) add('effect', loss.removal, removalClauseOf(loss.removal));
  if (end?.instance) add('effect', end, endClauseOf(end));
  const ordered = [...facts].sort(([one], [other]) => one.revision - other.revision).map(([, fact]) => fact);
  if (!refusal) return ordered;
  const { text } = toSentence(refusalClauseOf(refusal, loss.instance));
  return [{ kind: 'evidence', at: formatTimestamp(refusal.firstMs), service: nameOf(loss), text }, ...ordered];
}

/** Returns a fact for each row, unless one of the known facts has that event. */
export function listEarlierChanges(rows: readonly RecordedChange[], known: readonly Fact[]): Fact[] {
  return rows.flatMap(({ at, kind, subject, service, actors: [actor] = [], text }) => {
    const isKnown = known.some((fact) => fact.at === at && fact.service === service);
    if (isKnown || kind === 'expected') return [];
    const words = kind === 'registry' ? text : `${subject}: ${text}.`;
    return { kind: 'change', at, ...(service && { service }), ...(actor && { actor }), text: words };
  });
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
  const candidates = yield* filtering(events, begins);
  const beginning = candidates.findLast(isOwn) ?? candidates.findLast(isAtSameTime);
  return { ...loss, event: beginning, instance: beginning?.instance ?? instance };
}

function endClauseOf(event: RegistryEvent): string {
  const subject = `instance ${labelOf(event.instance)}`;
  if (isRemoval(event)) return `${subject} was removed, and other instances served`;
  if (event.previous?.maintenance?.draining) return `${subject} was undrained`;
  return `${subject} was up${event.previous ? ' again' : ''}`;
}

/** Returns the latest problems of the registry. A change of the leader or of the members alone harms no service. */
export function factsOfRegistry(events: readonly ClusterEvent[]): readonly Fact[] {
  return events
    .filter(({ type }) => disturbances.has(type))
    .slice(-maxOfSort)
    .map(({ at, text }) => ({ kind: 'change', at, text }));
}
