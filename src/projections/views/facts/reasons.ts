/** Puts losses into words, with one sentence for each distinct reason. */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { joinPhrases, phrase, timeOf, toSentence, type Wording } from '../../../shared/base/text/phrases.ts';
import { noRefusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { ownClauseOf, refusalOf } from '../why/causes.ts';
import { isFailureKind, type Loss, latestMsOf } from '../why/losses.ts';
import { maintenanceClauseOf, nodeClauseOf } from '../why/node-cause.ts';
import { countOccasions } from '../why/occasions.ts';
import { distinct, labelOf, listOf, nameInstances } from '../why/sentences.ts';
import { aboutInstances, type FoundFact, type Scene } from './scene.ts';

/** The instances with further reasons are only named. */
export const maxReasons = 5;

type Sources = Pick<Scene, 'refusals'> & Partial<Pick<Scene, 'catalog' | 'lacksEvents'>>;

/** Losses with the same key have the same reason. Instances fall silent at different times, and on different nodes. */
export function reasonKeyOf(loss: Loss, { refusals = noRefusals, catalog }: Sources): string {
  if (loss.kind === 'heartbeats' && !refusalOf(loss, refusals)) return `silent ${nodeClauseOf(loss) !== undefined}`;
  const told = withoutSender(loss);
  const nodeDrain = catalog && maintenanceClauseOf(catalog, told);
  return nodeDrain ?? phrase`${ownClauseOf(told, refusals, ['', ''])}${sequelOf(loss, true)}`.text;
}

/** Equal events are one reason, whoever sent them. Only a source is part of the reason. */
function withoutSender(loss: Loss): Loss {
  const { event, instance } = loss;
  if (!event?.actor || event.actor === `source ${instance.registration.source}`) return loss;
  const { type, revision, atMs, previous, reason } = event;
  return { ...loss, event: { type, revision, atMs, instance: event.instance, previous, reason } };
}

/** @param earlier the failures that are over, oldest first */
export function* describingLosses(sources: Sources, current: Loss[], earlier: Loss[]): Sliced<FoundFact[]> {
  const groups = new Map<string, { now: Loss[]; before: Loss[] }>();
  const rest: Loss[] = [];
  let drains = 0;
  // Failures come before planned work, because they may not all get a sentence.
  const ordered = current.toSorted((one, other) => Number(isFailureKind(other.kind)) - Number(isFailureKind(one.kind)));
  for (const [at, loss] of [...ordered, ...earlier.toReversed()].entries()) {
    if (slice.isOver(longStep / 4)) yield;
    const key = reasonKeyOf(loss, sources);
    // An operator must end a drain, so the drains get their sentences however many failures there are.
    const isDrain = loss.kind === 'drain';
    if (!groups.has(key) && (isDrain ? drains : groups.size) < maxReasons) {
      groups.set(key, { now: [], before: [] });
      drains += Number(isDrain);
    }
    if (at < current.length) (groups.get(key)?.now ?? rest).push(loss);
    else groups.get(key)?.before.push(loss);
  }
  // Without all events, a sentence on earlier failures could omit instances. Only a count admits that, with "at least".
  const stated = [...groups.values()].filter(
    ({ now, before }) => !sources.lacksEvents || now[0] || areRepeated(before),
  );
  const facts = stated.map(({ now, before }) => factOfReason(sources, now, before));
  const labels = labelsOf(rest);
  const words = toSentence(phrase`${nameInstances(labels)} ${labels.length > 1 ? 'are' : 'is'} not serving either`);
  return labels[0] ? [...facts, { kind: 'loss', subject: labels[0], ...words, losses: rest }] : facts;
}

function factOfReason(sources: Sources, now: Loss[], before: Loss[]): FoundFact {
  const losses = now.length > 0 ? now : before;
  const latest = losses.reduce((one, other) => (timeOfLoss(other) > timeOfLoss(one) ? other : one));
  const [labels, atMs] = [labelsOf(losses), timeOfLoss(latest)];
  const clause = clauseOfAll(sources, latest, losses);
  const isOfNode = now.length > 0 && nodeClauseOf(latest) !== undefined;
  const fact = {
    subject: (isOfNode ? nodeNameOf(latest.instance.registration) : labels[0]) ?? '',
    atMs,
    seen: latest.kind,
    ...aboutInstances(losses.map(({ instance }) => instance.registration.id)),
    losses: [...now, ...before],
  };
  const occasions = countLosses(before);
  const atLeast = sources.lacksEvents ? 'at least ' : '';
  if (now.length === 0) {
    const times = areRepeated(before) ? `, ${atLeast}${occasions} times in the last hour` : '';
    // The clause on missing heartbeats has a time of its own.
    const when =
      latest.kind === 'heartbeats' && !nodeClauseOf(latest)
        ? 'Earlier'
        : phrase`${occasions > 1 ? 'Most recently at' : 'At'} ${timeOf(atMs)}`;
    const endMs = before.reduce((ms, { end }) => Math.max(ms, end?.atMs ?? Number.POSITIVE_INFINITY), 0);
    const ending = Number.isFinite(endMs) && phrase` That failure ended at ${timeOf(endMs)}.`;
    return { ...fact, kind: 'restart', ...phrase`${when}, ${clause}${times}.${ending}` };
  }
  const earlier = labelsOf(before);
  const whose = earlier.every((label) => labels.includes(label)) ? '' : ` of ${listOf(earlier)}`;
  const when = (latest.kind === 'drain' || latest.kind === 'stop') && atMs > 0 && phrase`at ${timeOf(atMs)}, `;
  const times =
    before.length > 0 ? `, after ${atLeast}${counted(occasions, 'such failure')}${whose} in the last hour` : '';
  const reason = toSentence(phrase`${when}${clause}${sequelOf(latest, labels.length > 1)}${times}`);
  return { ...fact, kind: isOfNode ? 'node' : 'loss', ...joinPhrases([reason, adviceOnRefusal(latest, sources)]) };
}

/** Says what the roster adds to the reason of a loss. */
function sequelOf({ kind, instance, isStart, awaited, end }: Loss, isPlural: boolean): string {
  if (awaited)
    return `, and ${isPlural ? 'have' : 'has'} not returned from ${awaited === 'reboot' ? 'the reboot of the host' : 'the restart'}`;
  if (kind === 'stop' && instance.maintenance?.draining) return ' during a drain';
  const isUnready = isStart && !end && (kind === 'check' || kind === 'reported' || kind === 'unchecked');
  return isUnready ? `, so ${isPlural ? 'they are' : 'it is'} not ready yet` : '';
}

/** Returns one clause for losses that have the same reason. */
export function clauseOfAll({ refusals = noRefusals, catalog }: Sources, latest: Loss, losses: Loss[]): Wording {
  const nodes = [...new Set(losses.map(({ instance }) => nodeNameOf(instance.registration) ?? ''))].sort();
  const labels = labelsOf(losses);
  const told = losses.every(({ event }) => event?.actor === latest.event?.actor) ? latest : withoutSender(latest);
  const nodeDrain = catalog && maintenanceClauseOf(catalog, told);
  if (nodeDrain) return phrase`${nodeDrain}, with ${nameInstances(labels)}`;
  if (latest.kind === 'heartbeats' && nodes.length > 1 && nodeClauseOf(latest) && !refusalOf(latest, refusals))
    return `the agents of ${listOf(nodes)} stopped sending heartbeats`;
  // The clause on missing heartbeats has one time, which must be true of all instances.
  const lastHeard = losses.reduce((one, other) =>
    other.instance.lastHeartbeatMs > one.instance.lastHeartbeatMs ? other : one,
  );
  return ownClauseOf(latest.kind === 'heartbeats' ? lastHeard : told, refusals, labels);
}

function adviceOnRefusal(loss: Loss, { refusals = noRefusals }: Sources): Wording {
  const refusal = refusalOf(loss, refusals);
  if (!refusal) return '';
  const last = phrase`The last accepted one came at ${timeOf(loss.instance.lastHeartbeatMs)}.`;
  return phrase`${last} If the instance sends from that address, check its ${refusal.error ? 'log for that error' : 'token'}.`;
}

function labelsOf(losses: readonly Loss[]): string[] {
  return distinct(losses.map(({ instance }) => labelOf(instance)));
}

function countLosses(losses: readonly Loss[]): number {
  return countOccasions(losses.map((loss) => ({ instance: loss.instance, atMs: timeOfLoss(loss) })));
}

const areRepeated = (losses: readonly Loss[]): boolean => countLosses(losses) > labelsOf(losses).length;

function timeOfLoss(loss: Loss): number {
  const { kind, event, instance, removal } = loss;
  const drainedMs = kind === 'drain' ? instance.maintenance?.drainedAtMs : undefined;
  return drainedMs ?? event?.atMs ?? (removal ? Math.max(0, latestMsOf(loss)) : 0);
}
