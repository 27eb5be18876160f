/** Describes the instances that drain now. The verdict excuses a restart for a while, but `why` names its failure at once. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { isFailureKind, kindOfState, type Loss } from './losses.ts';
import { maintenanceClauseOf, nodeClauseOf } from './node-cause.ts';
import { clauseOf, drainDetailsOf, labelOf, subjectOf, timeOf } from './sentences.ts';
import type { Timeline } from './timeline.ts';

const maxSentences = 3;

/**
 * Returns a loss for each draining instance. Its kind is that of the present, and its event began the drain.
 * @param events the events of the service, oldest first
 */
export function* findingDrained(
  service: ListedService | undefined,
  timeline: Timeline,
  events: readonly RegistryEvent[],
): Sliced<readonly Loss[]> {
  const beginnings = new Map<string, RegistryEvent>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { instance, previous } = event;
    if (!instance.maintenance?.draining) beginnings.delete(instance.registration.id);
    else if (previous && !previous.maintenance?.draining) beginnings.set(instance.registration.id, event);
  }
  const drained: Loss[] = [];
  for (const instance of service?.sorted() ?? []) {
    if (slice.isOver()) yield;
    if (!instance.maintenance?.draining || !timeline.includes(instance)) continue;
    const event = beginnings.get(instance.registration.id);
    drained.push({ kind: kindOfState(instance) ?? 'drain', instance, event, release: undefined });
  }
  return drained;
}

function hasFailed({ kind }: Loss): boolean {
  return isFailureKind(kind);
}

/** Says who drained the instances. The drains of one node, or with one actor and reason, share a sentence. */
export function* describingDrains(catalog: ReadonlyCatalog, drained: readonly Loss[]): Sliced<readonly string[]> {
  const groups = new Map<string, Loss[]>();
  for (const loss of drained) {
    if (slice.isOver()) yield;
    const ofNode = maintenanceClauseOf(catalog, loss.instance);
    const details = ofNode ? `, because ${ofNode}` : drainDetailsOf(loss);
    const key = groups.has(details) || groups.size < maxSentences ? details : ' too';
    if (!groups.get(key)?.push(loss)) groups.set(key, [loss]);
  }
  return [...groups].map(([details, losses]) => {
    const lastMs = losses.reduce((last, { event }) => Math.max(last, event?.atMs ?? 0), 0);
    const [verb, at] = losses.length > 1 ? ['were', 'most recently at'] : ['was', 'at'];
    const subject = subjectOf(losses.map(({ instance }) => labelOf(instance)));
    return `${subject} ${verb} drained${details}${lastMs ? `, ${at} ${timeOf(lastMs)}` : ''}.`;
  });
}

/** Says why drained instances are not up. The instances that have failed with one node share a sentence. */
export function sentencesOnFailures(drained: readonly Loss[]): readonly string[] {
  const groups = new Map<string, string[]>();
  for (const loss of drained.filter(hasFailed).slice(0, 100)) {
    const clause = nodeClauseOf(loss) ?? clauseOf({ ...loss, event: undefined });
    groups.set(clause, [...(groups.get(clause) ?? []), labelOf(loss.instance)]);
  }
  return [...groups]
    .slice(0, maxSentences)
    .map(
      ([clause, labels]) => `${subjectOf(labels)} ${labels.length > 1 ? 'are' : 'is'} drained and not up: ${clause}.`,
    );
}
