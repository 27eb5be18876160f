/** Finds what has changed shortly before a trouble, in the service itself or in another service on the path of its calls. */

import { append } from '../../../shared/base/groups.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { Observation } from '../../../shared/model/causes/service-facts.ts';
import { namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { isRemoval } from '../../roster/observations.ts';
import { findingUpHistory } from '../service-past.ts';
import { noticeMs } from '../why/investigation.ts';
import { earliestMsOf, isFailureKind, kindOfChange } from '../why/losses.ts';
import { changedFieldsOf, labelOf, listOf, releaseClauseOf, sentence, subjectOf, timeOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import { maxReasons } from './reasons.ts';
import { findingReleases } from './release.ts';
import { aboutInstances, type FoundFact, type Scene } from './scene.ts';

interface Change {
  readonly seen: Observation;
  readonly event: RegistryEvent;
  /** The words that follow the names of the instances. */
  readonly words: string;
  /** The registration whose place the instance has taken. */
  readonly replaced?: Instance | undefined;
}

/** Returns when the troubles among the facts began: the failures that last, and the failing calls. */
export function beginningsOf(facts: readonly FoundFact[]): number[] {
  return facts.flatMap(({ kind, seen, atMs, losses = [] }) => {
    if (seen === 'calls' || seen === 'some_calls' || seen === 'unsent_calls') return atMs ?? [];
    const failures =
      kind === 'restart' ? [] : losses.filter((loss) => isFailureKind(loss.kind) && loss.event && !loss.isStart);
    return failures.length > 0 ? failures.reduce((first, loss) => Math.min(first, earliestMsOf(loss)), Infinity) : [];
  });
}

export function isShortlyBefore(atMs: number, beginnings: readonly number[]): boolean {
  return beginnings.some((sinceMs) => atMs <= sinceMs && sinceMs <= atMs + shortlyMs);
}

/** States the changes of a service that its other facts do not. A move is also stated for as long as it leaves a vacancy. */
export function* findingOwnChanges(scene: Scene, own: readonly FoundFact[]): Sliced<FoundFact[]> {
  const beginnings = beginningsOf(own);
  if (beginnings.length === 0 && !scene.verdict.vacancies) return [];
  const failed = new Set(
    own.flatMap(({ losses = [] }) =>
      losses.flatMap(({ kind, instance }) => (isFailureKind(kind) ? instance.leaseId : [])),
    ),
  );
  const restarted = new Set(own.flatMap(({ seen, instances = [] }) => (seen === 'new_registration' ? instances : [])));
  const isStated = ({ seen, event, replaced }: Change) =>
    seen === 'stop' ||
    (seen === 'new_registration' &&
      (failed.has(replaced?.leaseId ?? 0) || restarted.has(event.instance.registration.id)));
  const changes = (yield* readingChanges(scene)).filter(
    (each) => leavesVacancy(each, scene) || (isShortlyBefore(each.event.atMs, beginnings) && !isStated(each)),
  );
  return describing(changes);
}

/** Returns whether instances have left the environment of the scene for another one, and nothing has replaced them. */
export function* findingMoveAway(scene: Scene): Sliced<boolean> {
  return (yield* readingChanges(scene)).some((each) => leavesVacancy(each, scene));
}

/** States the instances that have left the environment of the scene for another one, while nothing has replaced them. */
export function* findingMoves(scene: Scene): Sliced<FoundFact[]> {
  return describing((yield* readingChanges(scene)).filter((each) => leavesVacancy(each, scene)));
}

function leavesVacancy({ seen, replaced }: Change, { roster, covers }: Scene): boolean {
  const { id = '', metadata } = replaced?.registration ?? {};
  return seen === 'move' && covers(metadata?.environment) && roster?.vacancies.get(id) !== undefined;
}

/** States the changes of the service of the scene for the report on another service, whose troubles have these beginnings. */
export function* findingForeignChanges(scene: Scene, beginnings: readonly number[]): Sliced<FoundFact[]> {
  const { service } = scene;
  const release = (yield* findingReleases(scene)).findLast(({ event }) => isShortlyBefore(event.atMs, beginnings));
  const changes = (yield* readingChanges(scene)).filter(({ event }) => isShortlyBefore(event.atMs, beginnings));
  // A stop that belongs to a restart, a move or a release says nothing more.
  const hasStart = release !== undefined || changes.some(({ seen }) => seen === 'new_registration' || seen === 'move');
  const facts = describing(
    changes.filter(({ seen }) => seen !== 'stop' || !hasStart),
    service,
  );
  if (release) {
    const { atMs } = release.event;
    const text = `In ${service}, ${releaseClauseOf(release)} at ${timeOf(atMs)}.`;
    facts.unshift({ kind: 'change', seen: 'release', subject: service, service, atMs, text });
  }
  return [...facts, ...(yield* findingEndedOutage(scene, beginnings))];
}

/** States the latest time without a serving instance that was near one of the beginnings, if the service serves again. */
export function* findingEndedOutage(
  { service, verdict, history }: Pick<Scene, 'service' | 'verdict' | 'history'>,
  beginnings: readonly number[],
): Sliced<FoundFact[]> {
  if (verdict.serving === 0 || beginnings.length === 0) return [];
  const now = { revision: history.lastRevision, wallMs: Math.min(...beginnings) + shortlyMs };
  const counts = yield* findingUpHistory(service, history, now, verdict.serving, namedEnvironmentOf(verdict));
  const [atMs, untilMs] =
    counts
      .flatMap(({ at, up }, position) => {
        const next = counts[position + 1];
        return up === 0 && position > 0 && next ? [[Date.parse(at), Date.parse(next.at)] as const] : [];
      })
      .findLast(([fromMs, toMs]) => beginnings.some((ms) => fromMs <= ms + noticeMs && ms <= toMs + shortlyMs)) ?? [];
  if (atMs === undefined || untilMs === undefined) return [];
  const text = `No instance of ${service} served from ${timeOf(atMs)} to ${timeOf(untilMs)}, and it serves again.`;
  return [{ kind: 'dependency', seen: 'outage', subject: service, service, atMs, untilMs, text }];
}

/** Returns the changes that concern the environment of the scene, oldest first. Releases have their own search. */
function* readingChanges({ allEvents, covers }: Scene): Sliced<Change[]> {
  const changes: Change[] = [];
  const removals = new Removals();
  for (const event of allEvents) {
    if (slice.isOver(longStep / 4)) yield;
    if (isRemoval(event)) removals.add(event);
    const change = changeOf(event, event.previous ?? removals.takeFor(event));
    const environments = [event.instance, change?.replaced ?? event.instance].map(
      (each) => each.registration.metadata.environment,
    );
    if (change && environments.some(covers)) changes.push(change);
  }
  return changes;
}

/** The removed instances that have no successor yet. */
class Removals {
  /** The key is an id, an address, or the environment of the clean stops. */
  readonly #byKey = new Map<string, RegistryEvent[]>();
  readonly #taken = new Set<RegistryEvent>();

  add(removal: RegistryEvent): void {
    for (const key of keysOf(removal, kindOfChange(removal) === 'stop')) append(this.#byKey, key, removal);
  }

  /** Returns the instance that a registration replaces: one with its id, or else its address, or else any stopped one. */
  takeFor(registration: RegistryEvent): Instance | undefined {
    for (const key of keysOf(registration, true)) {
      const removals = this.#byKey.get(key) ?? [];
      for (let removal = removals.pop(); removal; removal = removals.pop()) {
        if (this.#taken.has(removal) || registration.atMs - removal.atMs > shortlyMs) continue;
        this.#taken.add(removal);
        return removal.instance;
      }
    }
    return undefined;
  }
}

function keysOf({ instance }: RegistryEvent, hasEnvironment: boolean): string[] {
  const address = addressOf(instance.registration);
  const keys = [
    `id ${instance.registration.id}`,
    address && `at ${address}`,
    hasEnvironment && `in ${environmentOf(instance)}`,
  ];
  return keys.flatMap((key) => key || []);
}

function changeOf(event: RegistryEvent, replaced: Instance | undefined): Change | undefined {
  const { instance, previous } = event;
  if (isRemoval(event))
    return kindOfChange(event) === 'stop' ? { seen: 'stop', event, words: 'left the registry' } : undefined;
  if (!replaced) return undefined;
  const [from, to] = [environmentOf(replaced), environmentOf(instance)];
  if (from !== to) return { seen: 'move', event, replaced, words: `moved from ${from} to ${to}` };
  if (replaced.registration.version !== instance.registration.version) return undefined;
  const same = statedVersion(instance.registration.version) ? ' with the same version' : '';
  if (replaced.leaseId !== instance.leaseId)
    return { seen: 'new_registration', event, replaced, words: `registered anew${same}` };
  if (isInRestart(previous) && !isInRestart(instance))
    return { seen: 'safe_restart', event, words: 'left the drain of a restart' };
  const fields = changedFieldsOf(event);
  return fields.length > 0 ? { seen: 'update', event, words: `got a change of the ${listOf(fields)}` } : undefined;
}

function isInRestart(instance: Instance | null): boolean {
  return holdersOf(instance?.maintenance).some((holder) => holder === 'restart' || holder === 'node-restart');
}

function environmentOf({ registration }: Instance): string {
  return registration.metadata.environment ?? assumedEnvironment;
}

/** Equal changes make one sentence, with the time of the latest. @param service is given for another service's changes */
function describing(changes: readonly Change[], service?: string): FoundFact[] {
  const groups = new Map<string, Change[]>();
  for (const change of changes) append(groups, change.words, change);
  return [...groups.values()].slice(-maxReasons).map((group) => {
    const { seen, words, event } = group.at(-1) as Change;
    const instances = group.map((each) => each.event.instance);
    const labels = [...new Set(instances.map(labelOf))].sort();
    const when = `${timeOf(group[0]?.event.atMs ?? 0) === timeOf(event.atMs) ? 'at' : 'by'} ${timeOf(event.atMs)}`;
    const subject = `${subjectOf(labels).replace('I', 'i')}${service ? ` of ${service}` : ''}`;
    return {
      kind: 'change',
      seen,
      subject: service ?? labels[0] ?? '',
      service,
      ...aboutInstances(instances.map(({ registration }) => registration.id)),
      atMs: event.atMs,
      text: sentence(`${when}, ${subject} ${words}`),
    };
  });
}
