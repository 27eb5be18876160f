/** A preview that loses its last instance of a service falls back to its base. Its tests may then pass on the wrong code. */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { isCrashReason, readReason } from '../../../shared/model/causes/recorded-reasons.ts';
import { isPreview } from '../../../shared/model/environment-names.ts';
import type { RegistryEvent } from '../../../shared/model/machine.ts';
import { type EnvironmentVerdict, namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { lostIdReason } from '../../../state/registry/yielding-previews.ts';
import { isCrash } from '../why/losses.ts';
import { removalClauseOf, timeOf } from '../why/sentences.ts';
import { aboutInstances, type FoundFact } from './scene.ts';

/** The search for the last event of a preview gives up after this many events of other environments. */
const maxSkippedEvents = 5_000;

/** Whether an instance has crashed, expired or lost its id. A clean stop is the normal end of a preview. */
export function isUnplannedRemoval({ type, reason }: Pick<RegistryEvent, 'type' | 'reason'>): boolean {
  if (type !== 'deregistered') return type === 'expired';
  return reason === lostIdReason || isCrashReason(readReason(reason));
}

/** Whether a caller in a preview gets the verdict of another environment. */
export function fallsBack(reached: EnvironmentVerdict, environment: string | undefined): boolean {
  return isPreview(environment) && reached.environment !== environment;
}

/**
 * Returns a fact if the last instance of a service in a preview has left without being stopped.
 * @param events the events of the service, with the latest first
 * @param reached the verdict that callers in the preview now get
 */
export function* findingPreviewLoss(
  events: Iterable<RegistryEvent>,
  preview: string | undefined,
  reached: EnvironmentVerdict,
): Sliced<FoundFact | undefined> {
  if (!fallsBack(reached, preview)) return undefined;
  let left = maxSkippedEvents;
  for (const event of events) {
    if (slice.isOver()) yield;
    if (eventHeaderOf(event).instance.registration.metadata.environment === preview)
      return isUnplannedRemoval(event) ? describeLoss(event, reached) : undefined;
    if (--left === 0) break;
  }
  return undefined;
}

function describeLoss(event: RegistryEvent, reached: EnvironmentVerdict): FoundFact {
  const { name, id, metadata } = event.instance.registration;
  const { environment } = metadata;
  const fallback = namedEnvironmentOf(reached) ?? 'the instances without an environment';
  const text =
    `${name} lost its last instance in ${environment} at ${timeOf(event.atMs)}: ${removalClauseOf(event)}. ` +
    `Its callers in that preview now reach ${fallback}.`;
  const seen = isCrash(event) ? ({ seen: 'crash' } as const) : {};
  return { kind: 'loss', subject: id, atMs: event.atMs, environment, text, ...seen, ...aboutInstances([id]) };
}
