import type { ClusterEvent } from '../../model/causes/cluster-events.ts';
import type { Cause } from '../../model/causes/explanation.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { gapClauseOf, isGap, ownCauseOf } from './causes.ts';
import type { FailedDependency } from './dependencies.ts';
import { earliestMsOf, isCrash, isFailureKind } from './losses.ts';
import { isPassing, type Outage } from './outages.ts';
import { clauseOf, counted, listOf, quoted, removalClauseOf, sentence, timeOf } from './sentences.ts';
import type { Surroundings } from './surroundings.ts';

export interface Story {
  readonly service: string;
  readonly outage: Outage;
  /** True if the outage has not ended, as far as the events up to the present show. */
  readonly lasts: boolean;
  /** The time of the oldest event that was searched. */
  readonly searchedMs: number;
  readonly chain: readonly FailedDependency[];
  readonly region: Surroundings['region'];
  readonly clusterEvents: readonly ClusterEvent[];
}

/** States when an outage was, and why. */
export function summaryOf(story: Story): { readonly cause: Cause | undefined; readonly sentences: readonly string[] } {
  const { service, outage, chain, region, clusterEvents } = story;
  const { loss, losses, loop, begin } = outage;
  const own = ownCauseOf(outage, clusterEvents);
  const root = chain.at(-1);
  const sentences: string[] = [];
  let cause = own.cause;
  if (root) {
    cause = 'dependency';
    const path = [service, ...chain.flatMap((each) => [...each.through, each.service])];
    const shownPath = path.length > 2 ? ` (${path.join(' → ')})` : '';
    // The heartbeats stopped at some time in the interval after the last one, which can be before the dependency failed.
    const isUnordered = loss.kind === 'heartbeats' && earliestMsOf(root.outage.loss) > earliestMsOf(loss);
    sentences.push(
      isUnordered
        ? `${periodOf(story)}, because ${own.clause}. Its dependency ${root.service} went down at about the same time${shownPath}, and the history cannot show which failed first.`
        : `${periodOf(story)}, after its dependency ${root.service} had gone down${shownPath}.`,
      `${root.service} went down because ${ownCauseOf(root.outage, clusterEvents).clause}.`,
    );
    if (own.cause === 'release' && !isUnordered)
      sentences.push(`A release of ${service} can also be the cause: ${own.clause}.`);
  } else if (!begin || cause === undefined) {
    if (!loss.event) cause = undefined;
    const state = loss.event ? own.clause : clauseOf(loss);
    const reach = begin ? 'has no cause' : 'that was searched does not reach back to the start of this outage';
    sentences.push(`${periodOf(story)}.`, `The history ${reach}, and shows only that ${state}.`);
  } else {
    sentences.push(`${periodOf(story)}, because ${own.clause}.`);
  }
  if (cause === 'deregistration' && !loss.event?.reason) sentences.push('The history has no reason for that.');
  const crash = isCrash(loss.removal) ? loss.removal : undefined;
  if (crash) sentences.push(`At ${timeOf(crash.atMs)}, ${removalClauseOf(crash)}.`);
  const earlier = isFailureKind(loss.kind) ? undefined : losses.find(({ kind, event }) => event && isFailureKind(kind));
  if (earlier) sentences.push(`The first sign came earlier: ${clauseOf(earlier)}.`);
  const { laterFailure } = outage;
  if (laterFailure?.event && !loop) {
    sentences.push(`Most recently, at ${timeOf(laterFailure.event.atMs)}, ${clauseOf(laterFailure)}.`);
  }
  const away =
    loss.kind === 'restart' &&
    clusterEvents.findLast((each) => each.revision < (loss.event?.revision ?? 0) && isGap(each));
  if (away && away.at === formatTimestamp(loss.event?.atMs ?? 0)) sentences.push(sentence(gapClauseOf(away)));
  if (cause === 'heartbeats' && !region && !crash)
    sentences.push('The history does not show why the heartbeats stopped.');
  if (cause === 'source' && story.lasts && loss.kind === 'unconfirmed')
    sentences.push('The instance itself may still run. "chora-manifest sources" shows the state of its source.');
  if (loop)
    sentences.push(
      `It failed ${loop.failures} times in a row, most recently at ${timeOf(loop.latest.event?.atMs ?? 0)}.`,
    );
  const others = losses.filter((each) => each.instance.registration.id !== loss.instance.registration.id).length;
  if (others > 0) sentences.push(`${counted(others, 'other instance')} did not serve either.`);
  if (region)
    sentences.push(
      `In the region ${quoted(region.name)}, instances of ${listOf(region.others)} failed at the same time.`,
    );
  return { cause, sentences };
}

function periodOf({ service, outage, lasts, searchedMs }: Story): string {
  const { isPartial, environment, begin, end } = outage;
  const down = isPassing(outage.loss) ? 'unknown' : 'down';
  const state = `${isPartial ? `partly ${down}` : down}${environment ? ` in ${environment}` : ''}`;
  const from = begin ? timeOf(begin.atMs) : `before ${timeOf(searchedMs)}`;
  if (lasts) return `${service} has been ${state} since ${from}`;
  return `${service} was ${state} from ${from}${end ? ` to ${timeOf(end.atMs)}` : ' on'}`;
}
