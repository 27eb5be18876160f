import { finding, type Sliced } from '../../../shared/base/slices.ts';
import { phrase, timeOf, toSentence, type Wording } from '../../../shared/base/text/phrases.ts';
import { type Cause, causes } from '../../../shared/model/causes/explanation.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { isRemoval } from '../../roster/observations.ts';
import { gapClauseOf, isGap } from './causes.ts';
import { factsOfRegistry } from './facts.ts';
import type { Inquiry, Investigation, Sources } from './investigation.ts';
import type { Account } from './present.ts';
import { findingSimilar } from './similar-name.ts';
import { shortlyMs } from './timeline.ts';

/**
 * Says what the history shows for a service that had no outage. For the present, the summary follows the verdict.
 * @param verdict is absent if the question is about an earlier time
 */
export function* explainingNoOutage(
  { catalog, clusterEvents }: Sources,
  { service, atMs, nowMs, environment }: Inquiry,
  { timeline, past, searchedMs, hasEarlier }: Investigation,
  verdict?: Verdict,
): Sliced<Account> {
  const where = whereOf(environment, verdict);
  const askedMs = atMs ?? nowMs;
  const near = clusterEvents.filter(
    ({ at, since = at }) => Date.parse(since) <= askedMs && Date.parse(at) >= askedMs - shortlyMs,
  );
  const facts = timeline.latest ? factsOfRegistry(near) : [];
  const answer = (...history: Wording[]) => ({ history, facts, affected: [] });
  if (!timeline.latest) {
    const isAbroad = verdict?.region !== undefined;
    const isKnown = isAbroad || catalog.has(service) || past.events.length > 0;
    const similar = isKnown ? null : yield* findingSimilar(catalog, service);
    const unknown = phrase`${verdict ? 'It' : service} has no ${isAbroad ? 'local ' : ''}instance${where}, and the history shows none since ${timeOf(searchedMs)}.`;
    return answer(unknown, similar && `Did you mean ${similar}?`);
  }
  if (atMs === undefined) {
    const rest = hasEarlier ? 'Earlier changes were not searched: ask for a time to see an earlier outage.' : '';
    const recentGap = near.findLast(isGap);
    const cause = verdict && recordedCauseOf(verdict);
    return { ...answer(recentGap && toSentence(gapClauseOf(recentGap)), rest), ...(cause && { cause }) };
  }
  const gap = near.findLast((event) => isGap(event) && atMs <= Date.parse(event.at));
  if (gap) {
    const summary = phrase`${toSentence(gapClauseOf(gap))} It has no record of ${service} in that time.`;
    return { ...answer(summary), cause: 'registry', began_at: gap.since, ended_at: gap.at };
  }
  const wasListed = (each: RegistryEvent) => each.atMs <= atMs && !isRemoval(each) && timeline.includes(each.instance);
  const hadInstance =
    past.unseen > 0 || (yield* finding(past.initial, timeline.includes)) || (yield* finding(past.events, wasListed));
  const { downtimes } = timeline;
  const ended = yield* finding(downtimes.toReversed(), ({ end }) => end && end.atMs <= atMs);
  const [before, after] = [ended?.begin, downtimes[ended ? downtimes.indexOf(ended) + 1 : 0]?.begin];
  if (timeline.census.alarming.length > 0)
    return answer(phrase`${service} lacked instances${where} at ${timeOf(atMs)}.`);
  return answer(
    hadInstance
      ? phrase`The history shows no outage of ${service}${where} at ${timeOf(atMs)}.`
      : phrase`${service} had no instance${where} at ${timeOf(atMs)}, and the history shows none before that.`,
    before && phrase`An earlier outage began at ${timeOf(before.atMs)}.`,
    after && phrase`A later outage began at ${timeOf(after.atMs)}.`,
  );
}

/** A service that is missing in one environment can have instances in another, so the words then name the environment. */
function whereOf(asked: string | undefined, verdict: Verdict | undefined): string {
  const environment = asked ?? (verdict?.others && verdict.environment);
  return environment ? ` in ${environment}` : '';
}

/** The roster knows a failure from before this member's history, as on a member that has received a snapshot. */
function recordedCauseOf({ state, failure, region }: Verdict): Cause | undefined {
  if (!failure || region !== undefined || (state !== 'down' && state !== 'degraded')) return undefined;
  if (failure.kind === 'reboot' || failure.kind === 'restart') return 'deregistration';
  return failure.node === undefined ? causes.find((cause) => cause === failure.kind) : 'node';
}
