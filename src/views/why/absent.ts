/** An outage has one cause, but its instances can be out for different reasons. This file accounts for all of them. */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { ownClauseOf, type RegistryFacts } from './causes.ts';
import { kindOfState, type Loss } from './losses.ts';
import { nodeClauseOf } from './node-cause.ts';
import { labelOf, subjectOf } from './sentences.ts';
import type { Timeline } from './timeline.ts';

/** Further instances are named without their reasons. */
const maxReasons = 4;

/**
 * Returns a loss for each instance that does not serve now, and is listed or counts as failed. It omits the listed
 * instances that drain, which `drains.ts` describes.
 */
export function* findingAbsent(listed: ListedService | undefined, timeline: Timeline): Sliced<readonly Loss[]> {
  const absent: Loss[] = [];
  for (const instance of listed?.sorted() ?? []) {
    if (slice.isOver()) yield;
    const kind = kindOfState(instance);
    if (!kind || kind === 'drain' || instance.maintenance?.draining || !timeline.includes(instance)) continue;
    const known = timeline.lastLossOf(instance.registration.id);
    const isStart = timeline.isStarting(instance.registration.id);
    absent.push({
      kind,
      instance,
      event: known?.kind === kind ? known.event : undefined,
      release: undefined,
      isStart,
    });
  }
  for (const { of } of timeline.census.alarming) {
    if (slice.isOver()) yield;
    const loss = listed?.find(of.id) ? undefined : timeline.lastLossOf(of.id);
    if (loss) absent.push(loss);
  }
  return absent;
}

/** Says why instances do not serve, or did not serve. Instances with the same reason share a sentence. */
export function* describingAbsent(
  losses: readonly Loss[],
  tense: 'present' | 'past',
  registry: Pick<RegistryFacts, 'refusals'>,
): Sliced<readonly string[]> {
  const groups = new Map<string, { readonly first: Loss; readonly labels: string[] }>();
  const rest: string[] = [];
  for (const loss of losses) {
    if (slice.isOver(longStep / 4)) yield;
    const key = reasonKeyOf(loss);
    if (!groups.has(key) && groups.size < maxReasons) groups.set(key, { first: loss, labels: [] });
    (groups.get(key)?.labels ?? rest).push(labelOf(loss.instance));
  }
  const verbOf = ({ length }: readonly string[]) => (tense === 'past' ? 'did' : length > 1 ? 'do' : 'does');
  const sentences = [...groups.values()].map(({ first, labels }) => {
    const clause = ownClauseOf(first, registry);
    if (labels.length === 1 && !first.isStart && !nodeClauseOf(first)) return `Also, ${clause}.`;
    const version = first.isStart && statedVersion(first.instance.registration.version);
    const subject = `${subjectOf(labels)}${version ? ` of version ${version}` : ''}`;
    const state = `${subject} ${verbOf(labels)} not serve${first.isStart ? ' yet' : ''}`;
    return `${state}${labels.length > 1 ? '. For example,' : ':'} ${clause}.`;
  });
  return rest.length > 0 ? [...sentences, `${subjectOf(rest)} ${verbOf(rest)} not serve either.`] : sentences;
}

function reasonKeyOf(loss: Loss): string {
  const { kind, instance, event, isStart } = loss;
  const detail = kind === 'crash' ? event?.reason : failingCheckOf(instance)?.output;
  return JSON.stringify([kind, nodeClauseOf(loss) !== undefined, isStart ? instance.registration.version : detail]);
}
