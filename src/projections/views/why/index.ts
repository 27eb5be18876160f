/*
 * Explains a service. For the present, the answer begins with the verdict and the list of `projections/views/facts`. The history adds
 * the outage and its suspects: `investigation.ts` reads the events of the service, and finds the outage with `timeline.ts`
 * and `outages.ts`. `dependencies.ts` searches the services that it needs or calls, and `failing-calls.ts` uses it too.
 * `surroundings.ts` finds the other services that failed, with which `contrast.ts` judges the guesses.
 * `summary.ts` and `facts.ts` put the result into words.
 */

import { OneAtATime } from '../../../shared/base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../../../shared/base/runtime/scheduler.ts';
import type { Explanation, Fact, WhyQuery } from '../../../shared/model/causes/explanation.ts';
import { noRefusals, type Refusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import { distinctFacts } from '../../../shared/model/causes/service-facts.ts';
import { servingText, verdictIn } from '../../../shared/model/verdict.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { nodesIn } from '../../../state/registry/catalog/node-instances.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import type { History } from '../../history/history.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import type { ProjectedState } from '../../roster/projected-state.ts';
import { Facts, toServiceFact } from '../facts/index.ts';
import { findingEarlierFailures } from '../facts/instances.ts';
import { fallsBack, findingPreviewLoss } from '../facts/preview-loss.ts';
import { describingLosses } from '../facts/reasons.ts';
import type { FoundFact } from '../facts/scene.ts';
import { worstNodeProblems } from '../nodes.ts';
import { findingPastCalls } from '../verdict/call-texts.ts';
import type { CallEvidence } from '../verdict/calls.ts';
import { Verdicts } from '../verdict/index.ts';
import { CallTrail } from './call-trail.ts';
import { groupingCallers } from './caller-groups.ts';
import { ownCauseOf, type RegistryFacts } from './causes.ts';
import { contrasting, ofDependency, ofRegistry, ofRelease, type Suspect } from './contrast.ts';
import { type DependencySearch, findFailedDependencies, troubleOfOutage } from './dependencies.ts';
import { EventReader } from './event-reader.ts';
import { collectingFacts } from './facts.ts';
import { findCausesOfCalls } from './failing-calls.ts';
import { findBootedNode, type Inquiry, type Investigation, investigate } from './investigation.ts';
import { findLeaders } from './leaders.ts';
import { earliestMsOf, isCrash } from './losses.ts';
import { explainingNoOutage } from './no-outage.ts';
import { summaryOfNodes } from './node-cause.ts';
import type { Outage } from './outages.ts';
import { type Account, answeringPresent, focusing } from './present.ts';
import { timeOf } from './sentences.ts';
import { sharesMassSilence } from './shared-silence.ts';
import {
  describingOutage,
  type Guesses,
  isStated,
  pathOf,
  periodOf,
  reasonOf,
  sentencesOnGuesses,
  sentencesOnSuspects,
} from './summary.ts';
import { findingDependents, findSurroundings } from './surroundings.ts';
import { shortlyMs } from './timeline.ts';

/** How much each step may read from the archive. `Budget` explains the unit. */
const budgets = { service: 120, dependencies: 150, surroundings: 100, leaders: 50 } as const;

/** The state's clock advances only with entries of the log, so a time this far after it is not yet the future. */
const clockLagMs = 60_000;

/** The explanations of a member run one at a time, because each keeps pages of the archive in memory. */
const queues = new WeakMap<History, OneAtATime>();

interface Means {
  readonly state: ProjectedState;
  readonly history: History;
  readonly refusals: Refusals;
  readonly calls: CallEvidence | undefined;
  readonly reader: EventReader;
}

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export function explain(
  state: ProjectedState,
  history: History,
  scheduler: Scheduler,
  requester: Requester,
  query: WhyQuery,
  refusals: Refusals = noRefusals,
  calls?: CallEvidence,
): Promise<Explanation> {
  const queue = queues.get(history) ?? new OneAtATime();
  queues.set(history, queue);
  return queue.run(requester.client, async () => {
    await scheduler.next(requester);
    return explainNow(
      { state, history, refusals, calls, reader: new EventReader(history, scheduler, requester) },
      query,
    );
  });
}

async function explainNow(means: Means, query: WhyQuery): Promise<Explanation> {
  const { state, reader } = means;
  const { service } = query;
  const nowMs = state.position.wallMs;
  const atMs = query.at === undefined ? undefined : Date.parse(query.at);
  const { startMs } = reader.start;
  if (atMs !== undefined && atMs < startMs - 1_000) {
    const summary = `The history does not reach back to ${timeOf(atMs)}. It begins at ${timeOf(startMs)}.`;
    return { service, summary, facts: [], affected: [] };
  }
  const isFuture = atMs !== undefined && atMs > nowMs + clockLagMs;
  const inquiry: Inquiry = {
    service,
    nowMs,
    atMs: isFuture ? undefined : atMs,
    environment: query.environment as Environment | undefined,
    revision: atMs === undefined || isFuture ? reader.lastRevision : await reader.revisionAt(atMs),
    budget: { left: budgets.service },
    expectations: state.clusterEvents().filter((each) => each.type === 'expected' && each.service === service),
  };
  const explanation =
    inquiry.atMs === undefined
      ? await addPreviewLoss(means, inquiry, await explainPresent(means, inquiry))
      : await explainPast(means, inquiry);
  if (!isFuture) return explanation;
  const note = `${timeOf(atMs)} is after the end of the history, so this is the latest state.`;
  return { ...explanation, summary: `${note} ${explanation.summary}` };
}

async function explainPresent(means: Means, inquiry: Inquiry): Promise<Explanation> {
  const { state, history, refusals, calls, reader } = means;
  const { catalog, copies, rosters } = state;
  const { service, nowMs, environment } = inquiry;
  const clusterEvents = state.clusterEvents();
  const records = {
    catalog,
    copies,
    rosters,
    refusals,
    calls,
    clusterEvents,
    history: history.recent,
    nowMs,
  };
  const verdicts = new Verdicts(records);
  const source = new Facts(records, verdicts);
  const verdict = verdictIn(await reader.run(verdicts.judging(service)), environment);
  if (standsForNodes(service) && !nodesIn(catalog)[Symbol.iterator]().next().done) {
    const summary = summaryOfNodes(worstNodeProblems(await reader.run(source.hosts.listingNodeProblems())));
    return { service, summary, verdict, facts: [], affected: [] };
  }
  const focused = { ...(await reader.run(focusing(catalog, verdict, inquiry))), rosters: rosters.of(service) };
  const investigation = await investigate({ catalog, reader }, focused);
  const facts = distinctFacts(await reader.run(source.listing(service, verdict, investigation.past.events)));
  const { outage, hasLater } = investigation;
  const lasts = outage?.isCurrent === true && !outage.end && !hasLater;
  const loops = verdict.state === 'flapping' ? focused.rosters.flatMap(({ failureSeries }) => failureSeries) : [];
  const isOfLoop = loops.some((series) => isFlapping(series) && series.sinceMs <= (outage?.end?.atMs ?? nowMs));
  // A problem of the present is not explained by an outage that is over, unless that outage is part of a crash loop.
  const isRelevant = lasts || hasLater || !verdict.needs_attention || isOfLoop;
  const findings = await reader.run(verdicts.findingCalls());
  const trail = new CallTrail(records, findings);
  const ofOutage: Account =
    outage && isRelevant
      ? await explainOutage(means, investigation, outage, facts, lasts || isOfLoop ? trail : undefined)
      : await reader.run(explainingNoOutage(catalog, focused, investigation, clusterEvents, verdict));
  const ofCalls = { records, findings, past: investigation.past, verdict, facts };
  const guesses = lasts
    ? undefined
    : await findCausesOfCalls(searchOf(means, trail), ofCalls, { left: budgets.dependencies });
  const found = guesses ? withGuesses(ofOutage, guesses) : ofOutage;
  const beganMs = guesses?.earliestMs ?? (outage && earliestMsOf(outage.loss));
  const onPath =
    beganMs && found.cause_path
      ? await reader.run(source.listingChanges(found.cause_path.slice(1), verdict, [beganMs]))
      : [];
  const account = withChanges(found, onPath, facts);
  const callerGroups = await reader.run(groupingCallers(records, service, verdict, findings.get(service) ?? []));
  const present = { records, verdict, facts, claims: state.claims, inquiry, investigation, lasts, callerGroups };
  const answer = await reader.run(answeringPresent(present, account));
  return completed(means, inquiry, investigation, {
    ...answer,
    verdict,
    ...(facts.length > 0 && { current_facts: facts.map(toServiceFact) }),
  });
}

/** If a preview has lost its last instance, the explanation begins with that loss, and the report on its base follows. */
async function addPreviewLoss(means: Means, inquiry: Inquiry, ofBase: Explanation): Promise<Explanation> {
  const { service, verdict, current_facts = [], leaders } = ofBase;
  const { environment } = inquiry;
  if (!verdict || !fallsBack(verdict, environment)) return ofBase;
  const { state, reader } = means;
  const own: Inquiry = { ...inquiry, covers: (each) => each === environment, budget: { left: budgets.service } };
  const investigation = await investigate({ catalog: state.catalog, reader }, own);
  const { outage, past } = investigation;
  const listed = state.catalog.service(service);
  const loss = await reader.run(findingPreviewLoss(past.events.toReversed(), environment, verdict, listed));
  if (!loss) return ofBase;
  const account = outage && (await explainOutage(means, investigation, outage, [], undefined));
  const { period: _, hasRootRelease: _release, suspects = [], ...found }: Account = account ?? ofBase;
  return {
    ...found,
    service,
    summary: [loss.text, ...(account ? suspects : []), ofBase.summary].join(' '),
    verdict,
    current_facts: [toServiceFact(loss), ...current_facts],
    ...(leaders && { leaders }),
  };
}

function searchOf({ state: { catalog, copies }, reader }: Means, trail: CallTrail | undefined): DependencySearch {
  return { catalog, reader, copies, trail, servedAbroad: new Map() };
}

function withGuesses(account: Account, guesses: Guesses): Account {
  const own = guesses.suspects.flatMap(({ cause, against }) => (against ? [] : cause));
  const likely = [...new Set([...(account.likely_causes ?? []), ...own])];
  return {
    ...account,
    suspects: [...new Set([...(account.suspects ?? []), ...sentencesOnGuesses(guesses)])],
    ...(likely[0] && { cause: likely[0], likely_causes: likely }),
    ...(guesses.chain.length > 0 && aboutChain(guesses)),
  };
}

function aboutChain(found: Pick<Guesses, 'service' | 'chain'>): Pick<Account, 'cause_path' | 'hasRootRelease'> {
  return { cause_path: pathOf(found), hasRootRelease: found.chain.at(-1)?.outage?.loss.release !== undefined };
}

/** Adds what has changed in the services on the path to the cause, unless the answer states it already. */
function withChanges(
  { hasRootRelease, ...account }: Account,
  changes: readonly FoundFact[],
  facts: readonly FoundFact[],
): Account {
  const { suspects = [], cause_path, period } = account;
  // The sentences on the cause have the stop and the release of the last service. An outage that is over has no sequel.
  const isNew = ({ service, seen }: FoundFact) =>
    !period &&
    !facts.some((each) => each.service === service && each.seen === seen) &&
    !(service === cause_path?.at(-1) && (seen === 'stop' || (seen === 'release' && hasRootRelease)));
  return { ...account, suspects: [...suspects, ...changes.filter(isNew).map(({ text }) => text)] };
}

async function explainPast(means: Means, inquiry: Inquiry): Promise<Explanation> {
  const { state, reader } = means;
  const investigation = await investigate({ catalog: state.catalog, reader }, inquiry);
  const { outage, timeline, past } = investigation;
  const {
    period,
    suspects = [],
    hasRootRelease: _,
    ...found
  }: Account = outage
    ? await explainOutage(means, investigation, outage, [], undefined)
    : await reader.run(explainingNoOutage(state.catalog, inquiry, investigation, state.clusterEvents(), undefined));
  const { serving, usual } = timeline.census;
  const count = servingText({ serving, served_before: usual > serving ? usual : undefined })
    .replace(' is ', ' was ')
    .replace(' are ', ' were ');
  const events = outage?.loop ? [] : past.events.filter(({ instance }) => timeline.includes(instance));
  const earlier = await reader.run(findingEarlierFailures(events, inquiry.atMs ?? 0, outage?.losses ?? []));
  const recent = (await reader.run(describingLosses(means, [], earlier))).map(({ text }) => text);
  // Only the last failure of each caller is kept. It counts here even if it still raises an alarm.
  const calls = means.calls && { ...means.calls, nowMs: Number.POSITIVE_INFINITY };
  const { catalog } = state;
  const failedCalls = await reader.run(findingPastCalls({ catalog, calls }, inquiry.service, inquiry.environment));
  const isNear = ({ at }: Pick<Fact, 'at'>) => Math.abs(Date.parse(at) - (inquiry.atMs ?? 0)) <= shortlyMs;
  const sentences = [
    period && `${inquiry.service} ${period}`,
    found.summary,
    ...suspects,
    usual > 0 && `At that time, ${count}.`,
    ...recent,
    ...failedCalls.filter(isNear).map(({ at, text }) => `At ${timeOf(Date.parse(at))}, ${text}`),
  ];
  return completed(means, inquiry, investigation, { ...found, summary: sentences.filter(Boolean).join(' ') });
}

/** Adds the leaders, and the latest uses of `expect`. */
async function completed(
  { reader, state }: Means,
  inquiry: Inquiry,
  { past }: Investigation,
  answer: Explanation,
): Promise<Explanation> {
  const { service, environment } = inquiry;
  const leaders = await findLeaders(reader, inquiry, past, state, { left: budgets.leaders });
  const stated = past.expectations
    .filter((each) => !environment || each.environment === environment)
    .slice(-3)
    .map(({ at, actor, text }): Fact => ({ kind: 'change', at, service, ...(actor && { actor }), text }));
  const facts = [...answer.facts, ...stated].sort((one, other) => Date.parse(one.at) - Date.parse(other.at));
  return { ...answer, facts, ...(leaders.length > 0 && { leaders }) };
}

/** @param trail is given only if the outage is the trouble that the current facts describe */
async function explainOutage(
  means: Means,
  { past, searchedMs, hasLater }: Investigation,
  outage: Outage,
  facts: readonly FoundFact[],
  trail: CallTrail | undefined,
): Promise<Account> {
  const { state, reader, refusals } = means;
  const [sources, isPresent] = [searchOf(means, trail), trail !== undefined];
  const registry = { clusterEvents: state.clusterEvents(), refusals };
  const { loss, begin, end } = outage;
  const hasFailedNode = facts.some(
    ({ kind, losses = [] }) =>
      kind === 'node' && losses.some(({ instance }) => instance.leaseId === loss.instance.leaseId),
  );
  const { affected, ...found } = await findCauses(sources, outage, registry, state.position.wallMs, hasFailedNode);
  const story = { outage, facts, ...found, ...registry };
  const { own, chain, suspects } = found;
  const likely = suspects.flatMap(({ cause, against }) => (against ? [] : cause));
  const cause = likely[0] ?? (loss.event || own.refusal ? own.cause : undefined);
  // The current facts show only the crash, and not the reboot behind it.
  const isReboot = own.cause === 'node' && loss.kind === 'crash';
  const reason = isStated(loss, story) && !isReboot ? undefined : reasonOf(story);
  const sentences = [
    isPresent && reason && loss.event && `It began when ${reason}.`,
    ...(await reader.run(describingOutage(story, !isPresent))),
    hasLater && !end && 'The service has too many later changes to find the end of this outage.',
  ];
  const abroad = [...sources.servedAbroad]
    .slice(0, 3)
    .map(([name, peer]) => `Its dependency ${name} did not serve here then, but was up in the region ${peer}.`);
  const { clusterEvents } = registry;
  return {
    service: past.service,
    summary: sentences.filter(Boolean).join(' '),
    ...(!isPresent && { period: `${periodOf(outage, searchedMs)}${reason ? `, because ${reason}` : ''}.` }),
    suspects: [...abroad, ...sentencesOnSuspects(story)],
    ...(begin && { began_at: formatTimestamp(begin.atMs) }),
    ...(end && { ended_at: formatTimestamp(end.atMs) }),
    ...(cause && { cause }),
    ...(likely.length > 0 && { likely_causes: likely }),
    ...(chain.length > 0 && aboutChain({ service: past.service, chain })),
    facts: await reader.run(
      collectingFacts({ outage, events: past.events, chain, affected, clusterEvents, refusal: own.refusal }),
    ),
    affected: affected.map(({ instance }) => instance.registration.name).sort(),
  };
}

/** Finds what was recorded about an outage, and judges each suspect. */
async function findCauses(
  sources: DependencySearch,
  outage: Outage,
  registry: RegistryFacts,
  nowMs: number,
  hasFailedNode: boolean,
) {
  const [{ reader, catalog }, { loss }] = [sources, outage];
  const recorded = ownCauseOf(outage, registry, await findBootedNode(reader, loss));
  const around = await findSurroundings(sources, outage, { left: budgets.surroundings });
  const { affected, together, dependents } = around;
  const judge = (theory: Parameters<typeof contrasting>[0]) => reader.run(contrasting(theory, outage, together));
  const gap = recorded.gap && (await judge(ofRegistry(recorded.gap, dependents)));
  const isExplained = recorded.refusal || (gap && !gap.against);
  const silence = isExplained || isCrash(loss.removal) ? undefined : around.silence;
  // Evidence about the instance and its host comes first. A dependency that failed at the same time shared their fate.
  const isOwn = recorded.refusal || recorded.cause === 'node' || silence?.host || hasFailedNode;
  const trouble = isOwn ? undefined : troubleOfOutage(outage);
  const failedFirst = await findFailedDependencies(sources, trouble, nowMs, { left: budgets.dependencies });
  const root = failedFirst.at(-1);
  const suspects: Suspect[] = [];
  if (
    root &&
    !silence?.others.includes(root.service) &&
    !(root.outage && sharesMassSilence(loss, root.outage.loss, registry.clusterEvents))
  ) {
    const reached = await reader.run(findingDependents(catalog, root.service, around.failures));
    suspects.push(await judge(ofDependency(loss, root, reached)));
  }
  const chain = suspects.some(({ against }) => !against) ? failedFirst : [];
  if (gap) suspects.push(gap);
  if (loss.release && !isOwn && !silence) suspects.push(await judge(ofRelease(loss, loss.release, dependents)));
  const region = recorded.cause === 'node' ? undefined : around.region;
  return {
    own: recorded,
    affected,
    together,
    suspects,
    chain,
    region,
    silence: chain.length > 0 ? undefined : silence,
  };
}
