/** Finds the loss of a preview's last instance of a service. A preview has no roster, so only the history shows that loss. */

import { atMost } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/base/slices.ts';
import { phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import { type EnvironmentVerdict, namedEnvironmentOf, serves } from '../../../shared/model/verdict.ts';
import { isCrash, isLoss } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { lostIdReason } from '../../../state/registry/yielding-previews.ts';
import { type ReachFacts, reachFor } from '../reach.ts';
import { reachedTallies, tallying } from '../verdict/tally.ts';
import { environmentOf } from '../why/losses.ts';
import { removalClauseOf } from '../why/sentences.ts';
import { aboutInstances, type FoundFact } from './scene.ts';

/** The search for the last event of a preview gives up after this many events of other environments. */
const maxSkippedEvents = 5_000;

/** Whether an instance has crashed, expired or lost its id. A clean stop is the normal end of a preview. */
export function isUnplannedRemoval(event: Pick<RegistryEvent, 'type' | 'reason'>): boolean {
  return isLoss(event) || (event.type === 'deregistered' && event.reason === lostIdReason);
}

/** Returns whether an environment is a preview without an instance of a service. */
export function lacksInPreview({ catalog }: ReachFacts, service: string, environment: string | undefined): boolean {
  return environment !== undefined && isPreview(environment) && !catalog.service(service)?.sizeIn(environment);
}

/**
 * Returns a fact if the last instance of a service in a preview has left without being stopped.
 * @param events the events of the service, with the latest first
 * @param reached the verdict that callers in the preview now get
 */
export function* findingPreviewLoss(
  facts: ReachFacts,
  service: string,
  events: Iterable<RegistryEvent>,
  preview: Environment | undefined,
  reached: EnvironmentVerdict,
): Sliced<FoundFact | undefined> {
  if (!lacksInPreview(facts, service, preview)) return undefined;
  const isOwn = (event: RegistryEvent) => environmentOf(eventHeaderOf(event).instance) === preview;
  const last = yield* finding(atMost(events, maxSkippedEvents), isOwn);
  if (!last || !isUnplannedRemoval(last)) return undefined;
  // A verdict outlasts its instances, so it does not tell whether the callers find any.
  const tallies = yield* tallying(facts.catalog.service(service));
  const isFound = reachedTallies(tallies, reachFor(facts, service, preview), facts.sharing).length > 0;
  const lender = namedEnvironmentOf(reached) ?? 'production';
  const abroad = reached.region !== undefined && serves(reached) && `${lender} only in the region ${reached.region}`;
  return describeLoss(last, isFound ? lender : abroad || undefined);
}

function describeLoss(event: RegistryEvent, fallback: string | undefined): FoundFact {
  const { name, id, metadata } = event.instance.registration;
  const { environment } = metadata;
  const effect = fallback === undefined ? 'find no instance' : `reach ${fallback}`;
  const loss = phrase`${name} lost its last instance in ${environment} at ${timeOf(event.atMs)}: ${removalClauseOf(event)}.`;
  const words = phrase`${loss} Its callers in that preview now ${effect}.`;
  const seen = isCrash(event) ? ({ seen: 'crash' } as const) : {};
  return { kind: 'loss', subject: id, atMs: event.atMs, environment, ...words, ...seen, ...aboutInstances([id]) };
}
