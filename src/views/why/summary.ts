import type { ClusterEvent } from '../../model/causes/cluster-events.ts';
import type { Cause } from '../../model/causes/explanation.ts';
import { ownCauseOf } from './causes.ts';
import type { FailedDependency } from './dependencies.ts';
import type { Outage } from './outages.ts';
import { clauseOf, counted, listOf, quoted, timeOf } from './sentences.ts';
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
    sentences.push(
      `${periodOf(story)}, after its dependency ${root.service} had gone down${shownPath}.`,
      `${root.service} went down because ${ownCauseOf(root.outage, clusterEvents).clause}.`,
    );
  } else if (!begin || cause === undefined) {
    if (!loss.event) cause = undefined;
    const state = loss.event ? own.clause : clauseOf(loss);
    const reach = begin ? 'has no cause' : 'that was searched does not reach back to the start of this outage';
    sentences.push(`${periodOf(story)}.`, `The history ${reach}, and shows only that ${state}.`);
  } else {
    sentences.push(`${periodOf(story)}, because ${own.clause}.`);
  }
  if (cause === 'deregistration' && !loss.event?.reason) sentences.push('The history has no reason for that.');
  if (cause === 'heartbeats' && !region) sentences.push('The history does not show why the heartbeats stopped.');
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
  const state = `${isPartial ? 'partly down' : 'down'}${environment ? ` in ${environment}` : ''}`;
  const from = begin ? timeOf(begin.atMs) : `before ${timeOf(searchedMs)}`;
  if (lasts) return `${service} has been ${state} since ${from}`;
  return `${service} was ${state} from ${from}${end ? ` to ${timeOf(end.atMs)}` : ' on'}`;
}
