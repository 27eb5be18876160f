/** Finds the facts about the dependencies of a service. */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { type Phrase, phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import type { EnvironmentVerdict } from '../../../shared/model/verdict.ts';
import { namedEnvironmentOf, serves, type Verdict, verdictText } from '../../../shared/model/verdict.ts';
import type { MetadataHeader } from '../../../shared/replicated/instance-header.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import { certainFailuresOf } from '../../roster/crash-loops.ts';
import { coveringVerdict, environmentOfVerdict, isInTrouble, nodeAmong, verdictSeenBy } from '../subject.ts';
import type { Verdicts } from '../verdict/index.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { maxDependencies } from '../why/dependencies.ts';
import { listOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import { describingBoundary } from './boundary.ts';
import { beginningsOf, findingEndedOutage } from './changes.ts';
import { findingPreviewLoss } from './preview-loss.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';

/** The words for the state of a dependency. */
type State = Phrase & Pick<FoundFact, 'isOver'>;

/** States each direct dependency that is in trouble or has just been, and each indirect one that is down or has just been. */
export function* findingDependencyFacts(scene: Scene, verdicts: Verdicts, known: FoundFact[]): Sliced<FoundFact[]> {
  const own = metadataOf(scene);
  const direct = new Set(own?.dependencies?.slice(0, maxDependencies));
  // Each dependency is looked up from the environment of its own caller, which a shared or borrowed service changes.
  const callers = new Map([...direct].map((name) => [name, own?.environment]));
  const stated: (State & { readonly name: string })[] = [];
  const beginnings = beginningsOf(known);
  const outages: FoundFact[] = [];
  for (const [name, caller] of callers) {
    if (slice.isOver(longStep)) yield;
    if (name === scene.service) continue;
    const verdict = verdictSeenBy(caller, yield* verdicts.judgingOnce(name));
    for (const each of listDependencies(scene.catalog.service(name), verdict))
      if (callers.size < maxDependencies && !callers.has(each)) callers.set(each, namedEnvironmentOf(verdict));
    const examining = direct.has(name) ? examiningDirect : examiningIndirect;
    const { facts, state } = yield* examining(scene, { ...scene, service: name, verdict }, beginnings, caller);
    outages.push(...facts, ...(yield* findingLossInPreview(scene, name, verdict)));
    const isKnown =
      verdict.state === 'failing_calls' && known.some(({ seen, service }) => seen === 'calls' && service === name);
    if (state && !isKnown) stated.push({ ...state, name });
  }
  const states = [...Map.groupBy(stated, ({ text }) => text).values()].slice(0, maxReasons).map((group): FoundFact => {
    const [all, state] = [group.map(({ name }) => name), group[0]];
    const subject = all.length > 1 ? `dependencies ${listOf(all)} are` : `dependency ${all[0]} is`;
    return {
      kind: 'dependency',
      subject: all[0] ?? '',
      isOver: state?.isOver === true,
      ...phrase`Its ${subject} ${state}.`,
    };
  });
  return [...states, ...outages.slice(0, maxReasons)];
}

type Dependency = Pick<Scene, 'service' | 'verdict' | 'history' | 'catalog'>;

interface Examined {
  readonly facts: readonly FoundFact[];
  readonly state: State | undefined;
}

function* examiningDirect(
  scene: Scene,
  dependency: Dependency,
  beginnings: number[],
  caller?: Environment,
): Sliced<Examined> {
  const { service, verdict } = dependency;
  const facts = yield* findingEndedOutage(dependency, beginnings);
  const serving = facts.length > 0 ? undefined : describeServing(scene, service, verdict);
  const state = isOut(verdict) || isInTrouble(verdict) ? describeTrouble(scene, verdict) : serving;
  const refusal = !serves(verdict) && (yield* describingBoundary(scene, service, caller));
  if (refusal) facts.push({ kind: 'dependency', subject: service, service, text: refusal });
  return { facts: facts.length > 0 || state ? facts : yield* findingRecentOutage(scene, dependency), state };
}

function* examiningIndirect(scene: Scene, dependency: Dependency, beginnings: number[]): Sliced<Examined> {
  const { verdict } = dependency;
  const facts = yield* findingEndedOutage(dependency, beginnings);
  const state = isOut(verdict) ? describeTrouble(scene, verdict) : undefined;
  return { facts: facts.length > 0 ? facts : yield* findingRecentOutage(scene, dependency), state };
}

function* findingRecentOutage({ nowMs }: Scene, dependency: Dependency): Sliced<FoundFact[]> {
  return (yield* findingEndedOutage(dependency, [nowMs])).map((fact) => ({ ...fact, isOver: true }));
}

/** Returns the dependencies of the instances that a verdict is about. */
function listDependencies(service: ListedService | undefined, verdict: EnvironmentVerdict): readonly string[] {
  if (!service || verdict.state === 'stopped') return [];
  return nodeAmong(service, coveringVerdict(verdict)).dependencies;
}

function* findingLossInPreview(scene: Scene, name: string, reached: Verdict): Sliced<FoundFact[]> {
  const { history, verdict } = scene;
  const loss = yield* findingPreviewLoss(scene, name, history.ofService(name), verdict.environment, reached);
  return loss ? [{ ...loss, kind: 'dependency', subject: name, service: name, ...phrase`Its dependency ${loss}` }] : [];
}

const isOut = (verdict: EnvironmentVerdict): boolean => !serves(verdict) || verdict.region !== undefined;

/** The words name the environment of a dependency if it is not that of the report, or if the dependency runs only elsewhere. */
function describeTrouble(scene: Scene, verdict: EnvironmentVerdict): State {
  const environment = environmentOfVerdict(verdict);
  const isElsewhere =
    verdict.state === 'stopped' ? verdict.environment : environment !== environmentOfVerdict(scene.verdict);
  return { text: `${verdictText(verdict)}${isElsewhere ? ` in ${environment}` : ''}` };
}

/** A dependency that serves can have failed a moment ago, and it can be down if nothing would notice its failure. */
function describeServing({ rosters, nowMs, verdict: own }: Scene, name: string, verdict: Verdict): State | undefined {
  const failureSeries = rosterIn(rosters.of(name), verdict)?.failureSeries ?? [];
  const failedMs = Math.max(0, ...failureSeries.flatMap(certainFailuresOf).map(({ atMs }) => atMs));
  const word = verdict.state === 'presumed' ? verdictText(verdict) : 'up';
  if (failedMs > nowMs - shortlyMs) return { ...phrase`${word}, after a failure at ${timeOf(failedMs)}`, isOver: true };
  return own.needs_attention && (verdict.not_checked || verdict.state === 'presumed')
    ? { text: verdictText(verdict) }
    : undefined;
}

function metadataOf({ events, listed, covers }: Scene): MetadataHeader | undefined {
  const latest = events.at(-1)?.instance.registration.metadata;
  for (const { registration } of latest ? [] : (listed?.headers() ?? []))
    if (covers(registration.metadata.environment)) return registration.metadata;
  return latest;
}
