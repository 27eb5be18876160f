/** Finds the facts about single instances: why they do not serve, which have failed recently, warn or lack a check. */

import { append } from '../../../shared/base/groups.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { joinPhrases, phrase, timeOf, toSentence } from '../../../shared/base/text/phrases.ts';
import { noneDeclared, notChecked } from '../../../shared/model/checks/not-checked.ts';
import { addCheckAdvice } from '../../../shared/model/checks/not-checked-texts.ts';
import { failureText, fates, vacancyText } from '../../../shared/model/verdict.ts';
import { isCrash, isExpiry } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { conditionOf, isServing } from '../../../shared/replicated/conditions.ts';
import { machineOf } from '../../../shared/replicated/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { instanceOf } from '../../../state/registry/catalog/packed-registration.ts';
import { isFlapping, type Series } from '../../roster/crash-loops.ts';
import { isRemoval } from '../../roster/observations.ts';
import { isGone, lapseMs, type Vacancy } from '../../roster/roster.ts';
import { absenceOf, shownFailure } from '../verdict/failure.ts';
import { isRowNotChecked } from '../verdict/not-checked.ts';
import { grouping } from '../verdict/shortage.ts';
import { findEarlierIds } from '../verdict/surplus-ids.ts';
import {
  changesVersion,
  idOf,
  isFailureKind,
  kindOfChange,
  kindOfState,
  type Loss,
  latestMsOf,
  switchingMs,
} from '../why/losses.ts';
import { distinct, labelOf, nameInstances, quoted, subjectOf } from '../why/sentences.ts';
import { notingEnds } from './ends.ts';
import { describingLosses, maxReasons } from './reasons.ts';
import { aboutInstances, type FoundFact, type Scene } from './scene.ts';

export function* findingInstanceFacts(scene: Scene): Sliced<FoundFact[]> {
  const { listed, covers, verdict, roster } = scene;
  const beginnings = yield* findingBeginnings(scene.events);
  const losses: Loss[] = [];
  const warned = new Map<string, Instance[]>();
  for (const header of listed?.sortedHeaders(true) ?? []) {
    if (slice.isOver()) yield;
    const hasWarning = conditionOf(header).health === 'warning';
    if ((isServing(header) && !hasWarning) || !covers(header.registration.metadata.environment)) continue;
    const instance = instanceOf(header);
    losses.push(...lossesOfListed(instance, scene, beginnings));
    const output = instance.checks?.find(({ status }) => status === 'warning')?.output ?? '';
    if (hasWarning) append(warned, output, instance);
  }
  const forgotten: Vacancy[] = [];
  for (const vacancy of verdict.vacancies ? (roster?.vacancies.all() ?? []) : []) {
    if (slice.isOver()) yield;
    if (!isGone(vacancy.of) || !covers(vacancy.of.environment)) continue;
    const loss = lossOfDeparted(vacancy, scene, beginnings);
    if (loss) losses.push(loss);
    else forgotten.push(vacancy);
  }
  const earlier = [...(yield* findingLoneExpiries(scene, losses)), ...(yield* findingEarlierFailures(scene, losses))];
  // Beside a present problem, a reader would take an earlier failure without its end for the cause.
  if (verdict.needs_attention) yield* notingEnds(earlier, scene.events);
  const ofLosses = yield* describingLosses(scene, losses, earlier);
  return [
    ...ofLosses,
    ...factsOfKeptCrash(scene, ofLosses),
    ...factsOfAwaited(scene, losses),
    ...(yield* describingForgotten(forgotten)),
    ...[...warned].slice(0, maxReasons).map(([output, instances]) => factOfWarning(output, instances)),
    ...(warned.size > maxReasons ? [factOfWarning('', [...warned.values()].slice(maxReasons).flat())] : []),
    ...factsOfRestarts(scene, [...losses, ...earlier]),
  ];
}

/** Maps an id and a kind of loss to the latest event with which that instance began such a loss. */
type Beginnings = ReadonlyMap<string, RegistryEvent>;

function* findingBeginnings(events: readonly RegistryEvent[]): Sliced<Beginnings> {
  const beginnings = new Map<string, RegistryEvent>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { instance, previous } = event;
    const { id } = instance.registration;
    const kind = kindOfChange(event);
    if (!instance.maintenance?.draining) beginnings.delete(`${id} drain`);
    else if (previous && !previous.maintenance?.draining) beginnings.set(`${id} drain`, event);
    if (kind && kind !== 'drain' && kind !== (previous && kindOfState(previous)))
      beginnings.set(`${id} ${kind}`, event);
    beginnings.set(id, event);
  }
  return beginnings;
}

/** A drained instance that has failed has two losses. */
function lossesOfListed(instance: Instance, { roster }: Scene, beginnings: Beginnings): Loss[] {
  const { id } = instance.registration;
  const kinds = new Set([kindOfState(instance), instance.maintenance?.draining ? ('drain' as const) : null]);
  const isStart = roster?.isStarting(id) ?? false;
  return [...kinds].flatMap((kind) =>
    kind ? { kind, instance, event: beginnings.get(`${id} ${kind}`), isStart } : [],
  );
}

function lossOfDeparted(vacancy: Vacancy, { history }: Scene, beginnings: Beginnings): Loss | undefined {
  const { of } = vacancy;
  const isInMemory = of.revision > history.startRevision && of.revision <= history.lastRevision;
  const event = beginnings.get(of.id) ?? (isInMemory ? history.localAt(of.revision) : null);
  if (event?.revision !== of.revision || event.instance.registration.id !== of.id) return undefined;
  // An instance that has moved to another environment has left this one.
  const kind = (isRemoval(event) && kindOfChange(event)) || 'stop';
  return { kind, instance: event.instance, event, awaited: absenceOf(vacancy)?.kind };
}

/** Returns the failures of the last hour that are not among the current losses, oldest first. */
function* findingEarlierFailures({ events, nowMs }: Scene, current: readonly Loss[]): Sliced<Loss[]> {
  const failures: Loss[] = [];
  const failing = current.filter(({ kind }) => isFailureKind(kind));
  const unexplained = new Map(failing.map((loss) => [loss.instance.leaseId, loss]));
  const switchedMs = new Map<string, number>();
  for (const event of events.toReversed()) {
    if (slice.isOver()) yield;
    const { instance, previous, atMs } = event;
    if (atMs <= nowMs - lapseMs) break;
    if (atMs > nowMs) continue;
    if (changesVersion(event)) switchedMs.set(instance.registration.id, atMs);
    const kind = kindOfChange(event);
    if (!kind || !isFailureKind(kind) || (kind !== 'crash' && !isServing(previous))) continue;
    // The old process fails its check when it stops to make way for another version.
    if (kind === 'check' && (switchedMs.get(idOf(instance)) ?? Infinity) - atMs <= switchingMs) continue;
    if (unexplained.get(instance.leaseId)?.kind === kind) unexplained.delete(instance.leaseId);
    else failures.push({ kind, instance, event });
  }
  return failures.reverse();
}

/** Returns the further failures of the last hour whose first event this member lacks, so that only an expiry shows them. */
function* findingLoneExpiries({ events, nowMs }: Scene, current: readonly Loss[]): Sliced<Loss[]> {
  const failures: Loss[] = [];
  const known = new Set(current.map(({ instance }) => instance.leaseId));
  for (const event of events) {
    if (slice.isOver()) yield;
    const header = eventHeaderOf(event);
    const { leaseId, maintenance } = header.instance;
    if (isServing(header.previous) || header.previous?.leaseId !== leaseId) known.add(leaseId);
    if (known.has(leaseId) || maintenance?.draining || !isExpiry(event)) continue;
    const kind = kindOfChange(event);
    if (kind && isFailureKind(kind))
      failures.push({ kind, instance: event.instance, event: undefined, removal: event });
  }
  return failures.filter((loss) => latestMsOf(loss) > nowMs - lapseMs);
}

/** The roster knows the departures whose events this member lacks, and the places that `expect` has added. */
function* describingForgotten(vacancies: readonly Vacancy[]): Sliced<FoundFact[]> {
  return (yield* grouping(vacancies)).map((group) => {
    const vacancy = vacancies.findLast(({ of }) => of.id === group.instance);
    const failure = vacancy && (vacancy.failure ? shownFailure(vacancy.failure) : absenceOf(vacancy));
    const own = vacancies.filter(({ kind, of }) => kind === group.kind && of.fate === group.fate);
    const labels = distinct(own.map(({ of }) => of.label ?? of.id));
    const fate = group.instance
      ? phrase`${nameInstances(labels)} ${fates[group.fate][group.count > 1 ? 1 : 0]}`
      : vacancyText(group, 'instance');
    const example = failure && `instance ${failureText(failure)}`;
    const clause = joinPhrases([(group.count > 1 || !failure) && fate, example], '; for example, ');
    const subject = group.label ?? group.instance ?? '';
    return { kind: 'loss', subject, atMs: Date.parse(group.since), ...toSentence(clause) };
  });
}

/** The roster keeps the crash of an instance that has registered again, even if this member lacks its event. */
function factsOfKeptCrash({ verdict: { failure }, roster }: Scene, stated: readonly FoundFact[]): FoundFact[] {
  if (failure?.kind !== 'crash') return [];
  const vacancy = roster?.vacancies.get(failure.instance);
  const isTheCrash = ({ kind, instance }: Loss): boolean => kind === 'crash' && idOf(instance) === failure.instance;
  if (!vacancy || isGone(vacancy.of) || stated.some(({ losses }) => losses?.some(isTheCrash))) return [];
  const subject = failure.label ?? failure.instance;
  return [{ kind: 'restart', subject, text: `Earlier, instance ${failureText(failure)}.` }];
}

/** The sentence on a silence covers all instances alike, but the verdict does not count the awaited ones as failed. */
function factsOfAwaited({ roster }: Scene, losses: readonly Loss[]): FoundFact[] {
  const silent = losses.filter(({ kind }) => kind === 'heartbeats');
  const isExpectedBack = ({ instance, isStart }: Loss): boolean =>
    !isStart && !instance.maintenance?.draining && roster?.vacancies.get(idOf(instance))?.kind === 'awaited';
  const state = (some: readonly Loss[], words: string): FoundFact[] => {
    const labels = some.map(({ instance }) => labelOf(instance));
    return labels[0] ? [{ kind: 'loss', subject: labels[0], text: `${subjectOf(labels)} ${words}.` }] : [];
  };
  const starts = silent.filter(({ isStart }) => isStart);
  return [
    ...state(starts, 'had not become ready'),
    ...state(silent.filter(isExpectedBack), 'had not returned from a drain or a restart'),
  ];
}

function factOfWarning(output: string, instances: readonly Instance[]): FoundFact {
  const labels = [...new Set(instances.map(labelOf))];
  const atMs = instances[0]?.checks?.find(({ status }) => status === 'warning')?.sinceMs;
  const clause = phrase`${nameInstances(labels)} ${labels.length > 1 ? 'have' : 'has'} a warning${output && `: ${quoted(output)}`}`;
  return { kind: 'warning', subject: labels[0] ?? '', atMs, ...toSentence(clause) };
}

/** The roster also counts the processes that ended without an event of their own, because the next one took their id. */
function factsOfRestarts(scene: Scene, stated: readonly Loss[]): FoundFact[] {
  const { roster, covers, events, allEvents, lacksEvents, verdict, service } = scene;
  const all = roster?.failureSeries.filter(({ environment }) => covers(environment)) ?? [];
  const statedMs = new Set(all.length > 0 ? stated.map(({ event }) => event?.atMs) : []);
  const starts = events.filter(({ instance, previous }) => instance.leaseId !== previous?.leaseId);
  // A failure whose event is missing can have been a network cut, after which the same process has registered again.
  const hasRestarted = (id: string, atMs: number): boolean =>
    events.some((each) => each.atMs === atMs && each.instance.registration.id === id) &&
    starts.some((each) => each.instance.registration.id === id && each.atMs >= atMs);
  // A failure from before the events that were read may well have an event, and then a sentence in `why`.
  const unreadMs = lacksEvents ? (allEvents[0]?.atMs ?? 0) : 0;
  const isUnstated = (atMs: number): boolean => atMs > unreadMs && !statedMs.has(atMs);
  const unstated = all.flatMap((series) =>
    series.failures.flatMap((each) => (isUnstated(each.atMs) ? { ...each, isOfLoop: isFlapping(series) } : [])),
  );
  const ends = unstated.filter(({ id, atMs }) => hasRestarted(id, atMs));
  const others = unstated.filter((each) => each.isOfLoop && !ends.includes(each));
  const facts = [
    ...factsOfSeries(ends, events, 'new_registration', 'restarted'),
    ...factsOfSeries(others, events, 'repeated_failures', 'restarted or failed'),
  ];
  const loops = all.filter(isFlapping);
  // The verdict `flapping` says the same.
  if (loops.length === 0 || verdict.state === 'flapping') return facts;
  const failures = loops.flatMap((series) => series.failures);
  const atMs = Math.min(...loops.map(({ sinceMs }) => sinceMs));
  const claim = loops.every((series) => isCrashLoop(series, events))
    ? ({ seen: 'crash_loop', ...phrase`A crash loop began at ${timeOf(atMs)}.` } as const)
    : ({ seen: 'repeated_failures', ...phrase`A series of failures began at ${timeOf(atMs)}.` } as const);
  const instances = aboutInstances(failures.map(({ id }) => id));
  return [...facts, { kind: 'restart', subject: service, atMs, ...instances, ...claim }];
}

/**
 * A process that misses its heartbeats again and again has not ended, let alone crashed. A series can also begin with a crash
 * on another machine, which dates no loop unless that machine has crashed again.
 */
function isCrashLoop({ failures, sinceMs }: Series, events: Scene['events']): boolean {
  const crashes = events.filter((event) => event.atMs >= sinceMs && isCrash(event));
  const areCrashes = failures.every(({ id, atMs }) =>
    crashes.some((each) => each.atMs === atMs && idOf(each.instance) === id),
  );
  const [first, ...later] = crashes.map(({ instance }) => instance.registration);
  return areCrashes && later.some((each) => first && (each.id === first.id || machineOf(each) === machineOf(first)));
}

function factsOfSeries(
  failures: Series['failures'],
  events: Scene['events'],
  seen: FoundFact['seen'],
  verb: string,
): FoundFact[] {
  const ids = [...new Set(failures.map(({ id }) => id))].sort();
  const labels = ids.map((id) => {
    const event = events.findLast(({ instance }) => instance.registration.id === id);
    return event ? labelOf(event.instance) : id;
  });
  const text = `${subjectOf(distinct(labels))} ${verb} ${failures.length === 1 ? 'once' : `${failures.length} times`} in the last 15 minutes.`;
  const atMs = Math.max(...failures.map((each) => each.atMs));
  return ids[0] ? [{ kind: 'restart', seen, subject: ids[0], ...aboutInstances(ids), atMs, text }] : [];
}

/** Names the serving instances that nothing checks, and says so if they declare no dependencies either. */
export function* findingNotChecked({ listed, verdict, covers }: Scene): Sliced<FoundFact[]> {
  const ids: string[] = [];
  const labels: string[] = [];
  const earlier = findEarlierIds(listed);
  let hasDependencies = false;
  for (const row of verdict.not_checked ? (listed?.headers() ?? []) : []) {
    if (slice.isOver()) yield;
    const { registration } = row;
    const { name, id, metadata } = registration;
    if (!covers(metadata.environment)) continue;
    hasDependencies ||= Boolean(metadata.dependencies?.length);
    if (!isServing(row) || earlier.has(id) || !isRowNotChecked(registration)) continue;
    ids.push(id);
    labels.push(instanceLabel({ name, id, ...registration.locate() }));
  }
  const [subject] = labels.sort();
  if (subject === undefined) return [];
  const effect =
    labels.length > 1
      ? `are ${notChecked}, so the registry cannot tell whether their processes run`
      : `is ${notChecked}, so the registry cannot tell whether its process runs`;
  const dependencies = hasDependencies ? '' : ` Dependencies: ${noneDeclared}.`;
  const text = `${subjectOf(labels)} ${effect}. ${addCheckAdvice}${dependencies}`;
  return [{ kind: 'not_checked', subject, text, ...aboutInstances(ids) }];
}
