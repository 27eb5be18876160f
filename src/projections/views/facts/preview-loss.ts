/** A preview that loses its last instance of a service falls back to its base. Its tests may then pass on the wrong code. */

import { atMost } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/base/slices.ts';
import { phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import { stepsOf } from '../../../shared/model/selector/reach.ts';
import { type EnvironmentVerdict, namedEnvironmentOf, serves } from '../../../shared/model/verdict.ts';
import { isCrashReason, readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { lostIdReason } from '../../../state/registry/yielding-previews.ts';
import { environmentOf, isCrash } from '../why/losses.ts';
import { removalClauseOf } from '../why/sentences.ts';
import { aboutInstances, type FoundFact } from './scene.ts';

/** The search for the last event of a preview gives up after this many events of other environments. */
const maxSkippedEvents = 5_000;

/** Whether an instance has crashed, expired or lost its id. A clean stop is the normal end of a preview. */
export function isUnplannedRemoval({ type, reason }: Pick<RegistryEvent, 'type' | 'reason'>): boolean {
  if (type !== 'deregistered') return type === 'expired';
  return reason === lostIdReason || isCrashReason(readReason(reason));
}

/** Whether a caller in a preview gets the verdict of another environment, or finds nothing that runs. */
export function fallsBack(reached: EnvironmentVerdict, environment: string | undefined): boolean {
  return isPreview(environment) && (reached.environment !== environment || reached.state === 'stopped');
}

/**
 * Returns a fact if the last instance of a service in a preview has left without being stopped.
 * @param events the events of the service, with the latest first
 * @param reached the verdict that callers in the preview now get
 * @param listed the instances that the service has now, in all environments
 */
export function* findingPreviewLoss(
  events: Iterable<RegistryEvent>,
  preview: string | undefined,
  reached: EnvironmentVerdict,
  listed: ListedService | undefined,
): Sliced<FoundFact | undefined> {
  if (preview === undefined || !fallsBack(reached, preview) || listed?.sizeIn(preview)) return undefined;
  const isOwn = (event: RegistryEvent) => environmentOf(eventHeaderOf(event).instance) === preview;
  const last = yield* finding(atMost(events, maxSkippedEvents), isOwn);
  return last && isUnplannedRemoval(last) ? describeLoss(last, findFallback(preview, reached, listed)) : undefined;
}

/** Names the instances that the callers in a preview reach. A verdict does not tell that, because it outlasts its instances. */
function findFallback(preview: string, reached: EnvironmentVerdict, listed?: ListedService): string | undefined {
  const unplaced = 'the instances without an environment';
  if (listed) {
    const base = stepsOf(preview).find((step) => listed.sizeIn(step) > 0);
    if (base) return base;
    const placed = listed.environments.reduce((sum, each) => sum + listed.sizeIn(each), 0);
    if (placed < listed.size) return unplaced;
  }
  const isServedAbroad = reached.region !== undefined && serves(reached);
  return isServedAbroad ? `${namedEnvironmentOf(reached) ?? unplaced} only in the region ${reached.region}` : undefined;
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
