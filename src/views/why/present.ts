/** This file puts the verdict into words where no current outage of the local instances explains it. */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import { shortLine } from '../../base/text/printable.ts';
import { latestSilenceIn } from '../../model/causes/cluster-events.ts';
import { maxReasonCharacters } from '../../model/causes/reasons.ts';
import type { Refusals } from '../../model/causes/refused-heartbeats.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { containerStarting } from '../../model/nodes/engine-check.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import type { Unserved } from '../../model/overview.ts';
import { assumedEnvironment } from '../../model/records.ts';
import { reachedAmong } from '../../model/selector/reach.ts';
import { interfaceNames, isServing, isTakenAsUp, standingOf, type TrafficInterface } from '../../model/traffic.ts';
import { failureText, type Verdict, verdictsOf, verdictText } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { flappingMs } from '../../roster/relapses.ts';
import { isRemoval } from '../../roster/sightings.ts';
import { describingMinimum } from '../minimums.ts';
import { tallying } from '../verdict/tally.ts';
import { describingAbsent, findingAbsent } from './absent.ts';
import { isGap, ownClauseOf } from './causes.ts';
import { describingDrains, findingDrained, sentencesOnFailures } from './drains.ts';
import type { Inquiry, Investigation } from './investigation.ts';
import { changesVersion, isCrash, type Loss } from './losses.ts';
import { describingNoAddress } from './no-address.ts';
import type { Outage } from './outages.ts';
import { counted, labelOf, listOf, subjectOf, timeOf } from './sentences.ts';
import type { Timeline } from './timeline.ts';

/** Returns whether a lasting outage is the state that the verdict names, so that "has been … since" is true of it. */
export function isStateOf(verdict: Verdict, { isPartial, environment }: Outage): boolean {
  if (environment !== undefined && !verdict.environment_assumed && environment !== (verdict.environment ?? environment))
    return false;
  if (isPartial) return verdict.state === 'degraded';
  return verdict.region === undefined && ['down', 'missing', 'unknown', 'draining'].includes(verdict.state);
}

/**
 * Returns the evidence of the verdict as sentences.
 * @param named the ids of the instances that the sentences on a lasting outage account for
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export function* describingPresent(
  registry: Pick<RegistryState, 'catalog' | 'copies' | 'drainedTombstones' | 'clusterEvents'>,
  refusals: Refusals,
  { service, nowMs }: Inquiry,
  { past, timeline }: Investigation,
  verdict: Verdict,
  named: ReadonlySet<string>,
): Sliced<readonly string[]> {
  const { catalog, copies } = registry;
  const { state, region, failure, unserved } = verdict;
  const sentences: string[] = [];
  const isOmitted = ({ instance }: Loss) => !named.has(instance.registration.id);
  const absent = yield* findingAbsent(catalog.service(service), timeline);
  const drained = yield* findingDrained(catalog.service(service), timeline, past.events);
  const out = absent.length + drained.length;
  const changed = [...absent, ...(verdict.serving > 0 ? drained : [])].find(
    (loss) => !isOmitted(loss) && hasNewOutput(loss, timeline),
  );
  if (changed) sentences.push(`The latest result is that ${ownClauseOf(changed, { refusals })}.`);
  sentences.push(...(yield* describingAbsent(absent.filter(isOmitted), 'present', { refusals })));
  if (state === 'flapping') sentences.push(yield* describingFlapping(past.events, timeline, nowMs));
  else if (failure && (['restart', 'reboot'].includes(failure.kind) || out + named.size === 0))
    sentences.push(`Instance ${shortLine(failureText(failure), 3 * maxReasonCharacters)}.`);
  if (unserved && (state === 'unserved' || state === 'draining')) sentences.push(unservedSentenceOf(unserved));
  if (region !== undefined) sentences.push(yield* describingRegions(copies, service, verdict));
  const dependents = state === 'missing' ? (catalog.dependents.of(service) ?? []) : [];
  if (dependents.length > 0) sentences.push(`It is needed by ${listOf([...dependents].sort())}.`);
  // Below the minimum, the sentences on the minimum name the drains, but only while an instance serves.
  if (verdict.serving === 0 || (verdict.counting ?? verdict.serving) >= (verdict.min_up ?? 0)) {
    // While other instances serve, a lasting outage is about the failure of an instance, and not about its drain.
    sentences.push(...(yield* describingDrains(catalog, verdict.serving > 0 ? drained : drained.filter(isOmitted))));
  }
  sentences.push(...sentencesOnFailures(verdict.serving > 0 ? drained.filter(isOmitted) : drained));
  sentences.push(...sentencesOnNewVersion([...absent, ...drained], timeline));
  const overdue = verdict.drained?.filter((each) => each.overdue).map(({ label }) => label) ?? [];
  if (overdue.length > 0)
    sentences.push(
      `The restart of ${listOf(overdue)} should have ended by now. Repeat its command, or undo the drain.`,
    );
  const tombstones = registry.drainedTombstones(service);
  sentences.push(...(yield* describingMinimum(catalog, service, verdict, past.events.toReversed(), tombstones)));
  for (const other of verdictsOf(verdict).slice(1)) {
    if (other.needs_attention)
      sentences.push(
        `${other.environment ? `In ${other.environment}` : 'Without an environment'}, it is ${verdictText(other)}.`,
      );
  }
  sentences.push(...(yield* describingNoAddress(catalog, service, timeline)));
  const events = registry.clusterEvents();
  const silence = latestSilenceIn(events);
  if (silence && !silence.end) sentences.push(silence.begin.text);
  const isAfterSilence = silence && silence.begin.number > (events.findLast(isGap)?.number ?? 0);
  if (verdict.serving > 0 && (yield* findingPresumed(catalog, service)))
    sentences.push(
      `The instances that have not been observed since ${isAfterSilence ? 'the mass silence began' : 'the registry restarted'} are presumed to be up, and keep their traffic.`,
    );
  return sentences;
}

/** Returns whether a check fails with another output than when its instance stopped serving. */
function hasNewOutput({ instance }: Loss, timeline: Timeline): boolean {
  const first = timeline.lastLossOf(instance.registration.id);
  const output = failingCheckOf(instance)?.output;
  if (!output || output === containerStarting.output) return false;
  return first?.kind === 'check' && output !== failingCheckOf(first.instance)?.output;
}

/** Names the latest version that instances got in place, if it has not worked for them. */
function sentencesOnNewVersion(losses: readonly Loss[], timeline: Timeline): readonly string[] {
  const instances = losses.flatMap(({ kind, instance }) => {
    const { release } = timeline.lastLossOf(instance.registration.id) ?? {};
    return kind === 'check' && release && changesVersion(release.event) ? instance : [];
  });
  const version = instances[0] && statedVersion(instances[0].registration.version);
  if (!version) return [];
  const labels = instances.filter(({ registration }) => registration.version === version).map(labelOf);
  const verb = labels.length > 1 ? 'are' : 'is';
  return [`${subjectOf(labels.sort())} changed to version ${version}, and ${verb} not ready.`];
}

function* findingPresumed(catalog: ReadonlyCatalog, service: string): Sliced<boolean> {
  const listed = catalog.service(service);
  for (const instance of listed?.counts.unknown ? listed.outlines() : []) {
    if (instance.presumed && isTakenAsUp(instance)) return true;
    if (slice.isOver()) yield;
  }
  return false;
}

function* describingRegions(
  copies: RegistryState['copies'],
  service: string,
  { state, region = '', environment }: Verdict,
): Sliced<string> {
  if (state === 'down') return `The copy from the region ${region} has only failed instances, so ask that region why.`;
  if (state === 'unknown')
    return `Nothing confirms the copy from the region ${region}. "chora-manifest sources" shows the state of its source.`;
  const regions = new Set([region]);
  for (const [name, catalog] of copies.all()) {
    const copied = catalog.service(service);
    const reached = reachedAmong(
      copied ? [...(yield* tallying(copied))] : [],
      environment ?? assumedEnvironment,
      ([key]) => key,
    );
    if (reached.some(([, { serving }]) => serving > 0)) regions.add(name);
  }
  const where = `the ${regions.size > 1 ? 'regions' : 'region'} ${listOf([...regions].sort())}`;
  return `${service} is up in ${where}, where clients find it if they ask for the nearest region.`;
}

function unservedSentenceOf({ interfaces, states }: Unserved): string {
  const names = interfaces.map((each) => interfaceNames[each as TrafficInterface] ?? each);
  return `No instance is returned by ${listOf(names)}, because the instances are in the ${states.length > 1 ? 'states' : 'state'} ${listOf(states)}.`;
}

function* describingFlapping(events: readonly RegistryEvent[], timeline: Timeline, nowMs: number): Sliced<string> {
  let [starts, failures] = [0, 0];
  const sinceMs = nowMs - flappingMs;
  for (const event of events) {
    if (slice.isOver(longStep / 4)) yield;
    const { instance, previous, atMs } = event;
    if (atMs < sinceMs || !timeline.includes(instance)) continue;
    if (previous?.maintenance?.draining) continue;
    if (isCrash(event) || (isServing(previous) && (isRemoval(event) || standingOf(instance).hasFailed))) failures++;
    if (instance.leaseId !== previous?.leaseId) starts++;
  }
  return `Since ${timeOf(sinceMs)}, its instances registered ${counted(starts, 'time')}, and stopped or became unhealthy ${counted(failures, 'time')}.`;
}
