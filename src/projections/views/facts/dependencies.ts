/** Finds the facts about the dependencies of a service. */

import { groupBy } from '../../../shared/base/groups.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { type Phrase, phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import {
  namedEnvironmentOf,
  serves,
  type Verdict,
  verdictFor,
  verdictIn,
  verdictsOf,
  verdictText,
} from '../../../shared/model/verdict.ts';
import type { MetadataHeader } from '../../../shared/replicated/instance-header.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Verdicts } from '../verdict/index.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { dependenciesOf, maxDependencies } from '../why/dependencies.ts';
import { listOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import { describingBoundary } from './boundary.ts';
import { beginningsOf, findingEndedOutage } from './changes.ts';
import { findingPreviewLoss } from './preview-loss.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';

/** The words for the state of a dependency. */
type State = Phrase & Pick<FoundFact, 'isOver'>;

/** States each direct dependency that is in trouble or has just been, and each indirect one that no local instance serves. */
export function* findingDependencyFacts(scene: Scene, verdicts: Verdicts, known: FoundFact[]): Sliced<FoundFact[]> {
  const own = metadataOf(scene);
  const direct = new Set(own?.dependencies?.slice(0, maxDependencies));
  const names = new Set(direct);
  const stated: (State & { readonly name: string })[] = [];
  const beginnings = beginningsOf(known);
  const outages: FoundFact[] = [];
  for (const name of names) {
    if (slice.isOver(longStep)) yield;
    if (name === scene.service) continue;
    const whole = yield* verdicts.judgingOnce(name);
    const verdict = own?.environment ? verdictIn(whole, own.environment) : verdictFor(undefined, whole);
    for (const each of listDependencies(scene.catalog.service(name), verdict))
      if (names.size < maxDependencies) names.add(each);
    const subject = { service: name, verdict, history: scene.history };
    const ended = direct.has(name) ? yield* findingEndedOutage(subject, beginnings) : [];
    outages.push(...ended, ...(yield* findingLossInPreview(scene, name, verdict)));
    const refusal = direct.has(name) && !serves(verdict) && (yield* describingBoundary(scene, name, own?.environment));
    if (refusal) outages.push({ kind: 'dependency', subject: name, service: name, text: refusal });
    const text = troubleText(verdict, whole, direct.has(name));
    const state = text ? { text } : direct.has(name) && ended.length === 0 && describeServing(scene, name, verdict);
    const isKnown =
      verdict.state === 'failing_calls' && known.some(({ seen, service }) => seen === 'calls' && service === name);
    if (state && !isKnown) stated.push({ ...state, name });
  }
  const states = [...groupBy(stated, ({ text }) => text).values()].slice(0, maxReasons).map((group): FoundFact => {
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

/** Returns the dependencies of one of the instances that a verdict is about. */
function listDependencies(service: ListedService | undefined, verdict: Verdict): readonly string[] {
  if (verdict.state === 'stopped') return [];
  const environment = namedEnvironmentOf(verdict);
  for (const instance of service?.headers() ?? [])
    if (instance.registration.metadata.environment === environment) return dependenciesOf(instance);
  return [];
}

function* findingLossInPreview(scene: Scene, name: string, reached: Verdict): Sliced<FoundFact[]> {
  const { history, verdict } = scene;
  const loss = yield* findingPreviewLoss(scene, name, history.ofService(name), verdict.environment, reached);
  return loss ? [{ ...loss, kind: 'dependency', subject: name, service: name, ...phrase`Its dependency ${loss}` }] : [];
}

function troubleText(verdict: Verdict, whole: Verdict, isDirect: boolean): string | null {
  const isOut = !serves(verdict) || verdict.region !== undefined;
  return isOut || (isDirect && verdict.needs_attention) ? verdictText({ ...verdict, others: verdictsOf(whole) }) : null;
}

/** A dependency that serves can have failed a moment ago, and it can be down if nothing would notice its failure. */
function describeServing({ rosters, nowMs, verdict: own }: Scene, name: string, verdict: Verdict): State | undefined {
  const failureSeries = rosterIn(rosters.of(name), verdict)?.failureSeries ?? [];
  const failedMs = Math.max(0, ...failureSeries.map(({ failures }) => failures.at(-1)?.atMs ?? 0));
  if (failedMs > nowMs - shortlyMs) return { ...phrase`up, after a failure at ${timeOf(failedMs)}`, isOver: true };
  return own.needs_attention && verdict.not_checked ? { text: verdictText(verdict) } : undefined;
}

function metadataOf({ events, listed, covers }: Scene): MetadataHeader | undefined {
  const latest = events.at(-1)?.instance.registration.metadata;
  for (const { registration } of latest ? [] : (listed?.headers() ?? []))
    if (covers(registration.metadata.environment)) return registration.metadata;
  return latest;
}
