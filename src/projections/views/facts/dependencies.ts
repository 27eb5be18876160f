/** Finds the facts about the dependencies of a service. */

import { append } from '../../../shared/base/groups.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { phrase } from '../../../shared/base/text/phrases.ts';
import { serves, type Verdict, verdictFor, verdictIn, verdictsOf, verdictText } from '../../../shared/model/verdict.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { MetadataHeader } from '../../../shared/replicated/instance-header.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Verdicts } from '../verdict/index.ts';
import { dependenciesOf, maxDependencies } from '../why/dependencies.ts';
import { listOf } from '../why/sentences.ts';
import { beginningsOf, findingEndedOutage } from './changes.ts';
import { findingPreviewLoss } from './preview-loss.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';

/** States each direct dependency that is in trouble or has just been, and each indirect one that no local instance serves. */
export function* findingDependencyFacts(scene: Scene, verdicts: Verdicts, known: FoundFact[]): Sliced<FoundFact[]> {
  const own = metadataOf(scene);
  const direct = new Set(own?.dependencies?.slice(0, maxDependencies));
  const names = new Set(direct);
  const namesByWords = new Map<string, string[]>();
  const beginnings = beginningsOf(known);
  const outages: FoundFact[] = [];
  for (const name of names) {
    if (slice.isOver(longStep)) yield;
    for (const each of listDependencies(scene.catalog.service(name), own?.environment))
      if (names.size < maxDependencies) names.add(each);
    if (name === scene.service) continue;
    const whole = yield* verdicts.judgingOnce(name);
    const verdict = own?.environment ? verdictIn(whole, own.environment) : verdictFor(undefined, whole);
    const subject = { service: name, verdict, history: scene.history };
    const ended = direct.has(name) ? yield* findingEndedOutage(subject, beginnings) : [];
    outages.push(...ended, ...(yield* findingLossInPreview(scene, name, verdict)));
    // A dependency that counts as up can still be down, if nothing would notice its failure.
    const isInDoubt = direct.has(name) && ended.length === 0 && scene.verdict.needs_attention && verdict.not_checked;
    const words = troubleText(verdict, whole, direct.has(name)) || (isInDoubt && verdictText(verdict));
    const isKnown =
      verdict.state === 'failing_calls' && known.some(({ seen, service }) => seen === 'calls' && service === name);
    if (words && !isKnown) append(namesByWords, words, name);
  }
  const states = [...namesByWords].slice(0, maxReasons).map(([words, all]): FoundFact => {
    const subject = all.length > 1 ? `dependencies ${listOf(all)} are` : `dependency ${all[0]} is`;
    return { kind: 'dependency', subject: all[0] ?? '', text: `Its ${subject} ${words}.` };
  });
  return [...states, ...outages.slice(0, maxReasons)];
}

/** Returns the dependencies of one instance of a service. The instances of a preview count only for callers in it. */
function listDependencies(service: ListedService | undefined, caller: string | undefined): readonly string[] {
  const isInPreview = isPreview(caller) && Boolean(service?.sizeIn(caller ?? ''));
  for (const instance of service?.headers() ?? []) {
    const { environment } = instance.registration.metadata;
    if (isInPreview ? environment === caller : !isPreview(environment)) return dependenciesOf(instance);
  }
  return [];
}

function* findingLossInPreview(scene: Scene, name: string, reached: Verdict): Sliced<FoundFact[]> {
  const { catalog, history, verdict } = scene;
  const loss = yield* findingPreviewLoss(history.ofService(name), verdict.environment, reached, catalog.service(name));
  return loss ? [{ ...loss, kind: 'dependency', subject: name, service: name, ...phrase`Its dependency ${loss}` }] : [];
}

function troubleText(verdict: Verdict, whole: Verdict, isDirect: boolean): string | null {
  const isOut = !serves(verdict) || verdict.region !== undefined;
  return isOut || (isDirect && verdict.needs_attention) ? verdictText({ ...verdict, others: verdictsOf(whole) }) : null;
}

function metadataOf({ events, listed, covers }: Scene): MetadataHeader | undefined {
  const latest = events.at(-1)?.instance.registration.metadata;
  for (const { registration } of latest ? [] : (listed?.headers() ?? []))
    if (covers(registration.metadata.environment)) return registration.metadata;
  return latest;
}
