import type { Cause } from '../../model/causes/explanation.ts';
import { nodeNameOf } from '../../model/nodes/nodes.ts';
import { verdictStates } from '../../model/verdict.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { gapClauseOf, isGap, type OwnCause, ownCauseOf, type RegistryFacts } from './causes.ts';
import type { Suspect } from './contrast.ts';
import type { FailedDependency } from './dependencies.ts';
import { earliestMsOf, isCrash, isFailureKind, type Loss, nameOf } from './losses.ts';
import type { NodeCause } from './node-cause.ts';
import { isPassing, type Outage } from './outages.ts';
import {
  clauseOf,
  counted,
  labelOf,
  listOf,
  quoted,
  refusalClauseOf,
  releaseClauseOf,
  removalClauseOf,
  sentence,
  timeOf,
} from './sentences.ts';
import { fellInMassSilence, silenceSentenceOf } from './shared-silence.ts';
import type { OutageSurroundings } from './surroundings.ts';

export interface Story extends RegistryFacts {
  readonly service: string;
  readonly outage: Outage;
  /** True if the outage has not ended, as far as the events up to the present show. */
  readonly lasts: boolean;
  /** The words of the verdict, if this outage is the state that they describe. */
  readonly words: string | undefined;
  /** The time of the oldest event that was searched. */
  readonly searchedMs: number;
  readonly chain: readonly FailedDependency[];
  readonly region: OutageSurroundings['region'];
  readonly suspects: readonly Suspect[];
  readonly together: readonly Loss[];
  readonly node: NodeCause | undefined;
  readonly silence: OutageSurroundings['silence'];
}

/**
 * States when an outage was and what was recorded. A cause that follows only from the order in time comes second.
 * The result has the ids of the instances that its sentences account for.
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export function summaryOf(
  story: Story,
  own: OwnCause,
): { readonly cause: Cause | undefined; readonly sentences: readonly string[]; readonly named: ReadonlySet<string> } {
  const { outage, chain, region, node, silence, clusterEvents } = story;
  const { loss, losses, loop, begin } = outage;
  const { refusal } = own;
  const root = chain.at(-1);
  const sentences: string[] = [];
  const likely = story.suspects.filter(({ against }) => !against);
  let cause = likely[0]?.cause ?? own.cause;
  if (refusal) {
    sentences.push(
      `${periodOf(story)}, and ${refusalClauseOf(refusal, loss.instance)}.`,
      `It accepted the last heartbeat of the instance at ${timeOf(loss.instance.lastHeartbeatMs)}.`,
      `If the instance sends from that address, check its ${refusal.error ? 'log for that error' : 'token'}.`,
    );
  } else if (root) {
    sentences.push(`${periodOf(story)}, because ${own.clause}.`, ...sentencesOnDependency(story, root));
  } else if (!begin || cause === undefined) {
    if (!loss.event) cause = undefined;
    const state = loss.event ? own.clause : clauseOf(loss);
    const reach = begin ? 'has no cause' : 'that was searched does not reach back to the start of this outage';
    sentences.push(`${periodOf(story)}.`, `The history ${reach}, and shows only that ${state}.`);
  } else {
    sentences.push(`${periodOf(story)}, because ${own.clause}.`);
  }
  const [guess, ...further] = likely;
  if (guess && !root) sentences.push(sentence(`${guess.clause}, which is the likely cause`));
  for (const each of further) {
    const subject = each.cause === 'release' ? `A release of ${story.service}` : 'The registry';
    sentences.push(`${subject} can also be the cause: ${each.clause}.`);
  }
  if (cause === 'deregistration' && !loss.event?.reason) sentences.push('The history has no reason for that.');
  const crash = isCrash(loss.removal) ? loss.removal : undefined;
  const sequel = loss.kind === 'unconfirmed' && loss.removal?.type === 'deregistered' ? loss.removal : crash;
  if (sequel) sentences.push(`At ${timeOf(sequel.atMs)}, ${removalClauseOf(sequel)}.`);
  const earlier = isFailureKind(loss.kind)
    ? undefined
    : losses.find(({ kind, event, isStart }) => event && isFailureKind(kind) && !isStart);
  if (earlier) sentences.push(`The first sign came earlier: ${clauseOf(earlier)}.`);
  const { laterFailure } = outage;
  if (laterFailure?.event && !loop) {
    sentences.push(`Most recently, at ${timeOf(laterFailure.event.atMs)}, ${clauseOf(laterFailure)}.`);
  }
  const away =
    loss.kind === 'restart' &&
    clusterEvents.findLast((each) => each.revision < (loss.event?.revision ?? 0) && isGap(each));
  if (away && away.at === formatTimestamp(loss.event?.atMs ?? 0)) sentences.push(sentence(gapClauseOf(away)));
  const isOfMass = fellInMassSilence(loss, clusterEvents);
  if (isOfMass) sentences.push('The registry had recorded a mass silence of most hosts.');
  else if (cause === 'heartbeats' && loss.event?.previous?.presumed)
    sentences.push(
      'The registry restarted after that heartbeat, and presumed the instance to be up until the next one was overdue.',
    );
  if (silence && !isOfMass && !region && !(node && silence.host)) sentences.push(silenceSentenceOf(silence));
  if (cause === 'heartbeats' && !silence && !isOfMass && !region && !crash && !refusal)
    sentences.push('The history does not show why the heartbeats stopped.');
  if (cause === 'source' && story.lasts && loss.kind === 'unconfirmed' && !sequel)
    sentences.push('The instance itself may still run. "chora-manifest sources" shows the state of its source.');
  if (loop)
    sentences.push(
      `It failed ${loop.failures} times in a row, most recently at ${timeOf(loop.latest.event?.atMs ?? 0)}.`,
    );
  if (node && node.others > 0)
    sentences.push(`${counted(node.others, 'other service')} lost an instance on ${node.node} too.`);
  const isWithNode = ({ kind, instance }: Loss) => kind === 'drain' && nodeNameOf(instance.registration) === node?.node;
  const drained = node && loss.kind === 'drain' ? losses.filter(isWithNode) : [];
  const labels = drained.map(({ instance }) => labelOf(instance)).sort();
  if (labels.length > 1) sentences.push(`The drain took out the instances ${listOf(labels)}.`);
  const named = new Set(
    [loss, ...drained, earlier ?? loss, (!loop && laterFailure) || loss].map(
      ({ instance }) => instance.registration.id,
    ),
  );
  if (region)
    sentences.push(
      `In the region ${quoted(region.name)}, instances of ${listOf(region.others)} failed at the same time.`,
    );
  return { cause, sentences: [...sentences, ...sentencesOnWitnesses(story)], named };
}

function sentencesOnWitnesses({ together, suspects, chain, region, silence, node }: Story): readonly string[] {
  const known = new Set([
    ...chain.map(({ service }) => service),
    ...((region ?? (node ? undefined : silence))?.others ?? []),
  ]);
  const others = together.map(nameOf).filter((name) => !known.has(name));
  return [
    ...(others.length > 0 ? [`Instances of ${listOf(others.sort())} failed at about the same time.`] : []),
    ...suspects.flatMap(({ clause, against }) =>
      against ? sentence(`${clause}, but that may not be the cause, because ${against}`) : [],
    ),
  ];
}

function sentencesOnDependency(story: Story, root: FailedDependency): readonly string[] {
  const { service, chain, outage } = story;
  const path = [service, ...chain.flatMap((each) => [...each.through, each.service])];
  const shownPath = path.length > 2 ? ` (${path.join(' → ')})` : '';
  // The heartbeats stopped at some time in the interval after the last one, which can be before the dependency failed.
  const isUnordered = outage.loss.kind === 'heartbeats' && earliestMsOf(root.outage.loss) > earliestMsOf(outage.loss);
  const { clause, gap, refusal } = ownCauseOf(root.outage, story);
  const { release } = root.outage.loss;
  const before = gap ? gapClauseOf(gap) : release && `its ${releaseClauseOf(release)}`;
  return [
    isUnordered
      ? `Its dependency ${root.service} went down at about the same time${shownPath}, and the history cannot show which failed first.`
      : `The likely cause is that its dependency ${root.service} had gone down${shownPath}.`,
    `${root.service} went down because ${clause}.`,
    ...(refusal ? [sentence(refusalClauseOf(refusal, root.outage.loss.instance))] : []),
    ...(before ? [`Shortly before that, ${before}.`] : []),
  ];
}

function periodOf(story: Story): string {
  const { service, outage, lasts, words, searchedMs } = story;
  const { isPartial, environment, begin, end, loss } = outage;
  const where = environment ? ` in ${environment}` : '';
  const from = begin ? timeOf(begin.atMs) : `before ${timeOf(searchedMs)}`;
  if (words !== undefined) return `${service} has been ${words} since ${from}`;
  // The verdict has the word for the present, so this sentence only states the fact.
  if (lasts) return `${isPartial ? 'Not every' : 'No'} local instance has served${where} since ${from}`;
  const down = verdictStates[isPassing(loss) ? 'unknown' : isOnlyDrain(outage) ? 'draining' : 'down'].word;
  return `${service} was ${isPartial ? `partly ${down}` : down}${where} from ${from}${end ? ` to ${timeOf(end.atMs)}` : ' on'}`;
}

/** Returns whether a drained instance stayed registered, and did not fail, until the outage ended. */
function isOnlyDrain({ loss: { kind, removal }, end, laterFailure }: Outage): boolean {
  const hasStayed = !removal || (end !== undefined && removal.revision > end.revision);
  return kind === 'drain' && hasStayed && !laterFailure;
}
