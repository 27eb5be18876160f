/*
 * Explains a service. For the present, the answer begins with the verdict and the list of `projections/views/facts`. The history adds
 * the outage and its suspects: `investigation.ts` reads the events of the service, and finds the outage with `timeline.ts`
 * and `outages.ts`. `dependencies.ts` searches the services that it needs or calls, and `failing-calls.ts` uses it too.
 * `surroundings.ts` finds the other services that failed, with which `contrast.ts` judges the guesses.
 * `summary.ts` and `facts.ts` put the result into words, and `change-table.ts` lists what has changed around the problem.
 */

import { OneAtATime } from '../../../shared/base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../../../shared/base/runtime/scheduler.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { joinPhrases, phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import { currentMs, isRepeated } from '../../../shared/model/causes/call-reports.ts';
import type { Explanation, Fact, WhyQuery } from '../../../shared/model/causes/explanation.ts';
import { noRefusals, type Refusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import { distinctFacts } from '../../../shared/model/causes/service-facts.ts';
import { namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { isCrash } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { nodesIn } from '../../../state/registry/catalog/node-instances.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import type { History } from '../../history/history.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import type { ProjectedState } from '../../roster/projected-state.ts';
import { describingBoundary } from '../facts/boundary.ts';
import { beginningsOf } from '../facts/changes.ts';
import { Facts, toServiceFact } from '../facts/index.ts';
import { findingPreviewLoss, lacksInPreview } from '../facts/preview-loss.ts';
import type { FoundFact } from '../facts/scene.ts';
import { listingNodeProblems, worstNodeProblems } from '../nodes.ts';
import { selectingVerdict } from '../preview-needs.ts';
import type { Sharing } from '../reach.ts';
import { environmentOfVerdict } from '../subject.ts';
import { findingPastCalls } from '../verdict/call-texts.ts';
import type { CallEvidence } from '../verdict/calls.ts';
import { Verdicts } from '../verdict/index.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { CallTrail } from './call-trail.ts';
import { ownCauseOf, type RegistryFacts } from './causes.ts';
import { makeChangeTable, sortByTime, type TableQuery } from './change-table.ts';
import { judgingSuspect, ofDependency, ofRegistry, ofRelease, type Suspect } from './contrast.ts';
import { DependencySearch, troubleOfOutage } from './dependencies.ts';
import { EventReader } from './event-reader.ts';
import { collectingFacts, listEarlierChanges } from './facts.ts';
import { findCausesOfCalls } from './failing-calls.ts';
import { findBootedNode, type Inquiry, type Investigation, investigate, type Sources } from './investigation.ts';
import { findLeaders } from './leaders.ts';
import { earliestMsOf, environmentOf, latestMsOf, nameOf } from './losses.ts';
import { explainingNoOutage } from './no-outage.ts';
import { explainingNode, summaryOfNodes } from './node-cause.ts';
import type { Outage } from './outages.ts';
import type { ServicePast } from './past-rosters.ts';
import { type Account, answerPresent, type Draft, focusedOn, type Present, toStatements } from './present.ts';
import { sharesMassSilence } from './shared-silence.ts';
import {
  describeGuesses,
  describeOtherFailures,
  describeOutage,
  type Guesses,
  isStated,
  listLikelyCauses,
  periodOf,
  reasonOf,
  type Story,
} from './summary.ts';
import { findingDependents, findSurroundings } from './surroundings.ts';
import { shortlyMs, type Timeline } from './timeline.ts';

/** How much may be read from the archive about the service itself. `ReadBudget` explains the unit. */
const budgetOfService = 120;

/** The state's clock advances only with entries of the log, so a time this far after it is not yet the future. */
const clockLagMs = 60_000;

/** The explanations of a member run one at a time, because each keeps pages of the archive in memory. */
const queues = new WeakMap<History, OneAtATime>();

/** Where and when a service had the problem that the table of changes is about. */
type Problem = Omit<TableQuery, 'service' | 'first'>;

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export function explain(
  state: ProjectedState,
  history: History,
  scheduler: Scheduler,
  requester: Requester,
  query: WhyQuery,
  refusals: Refusals = noRefusals,
  calls?: CallEvidence,
  sharing?: Sharing,
): Promise<Explanation> {
  const queue = queues.get(history) ?? new OneAtATime();
  queues.set(history, queue);
  return queue.run(requester.client, async () => {
    await scheduler.next(requester);
    const reader = new EventReader(history, scheduler, requester);
    const { catalog, copies, rosters, position } = state;
    const recorded = {
      catalog,
      copies,
      rosters,
      sharing,
      clusterEvents: state.clusterEvents(),
      nowMs: position.wallMs,
    };
    const draft = await explainNow({ ...recorded, history: history.recent, refusals, calls, reader, state }, query);
    return { service: query.service, summary: joinPhrases(draft.statements).text, ...draft };
  });
}

async function explainNow(sources: Sources, query: WhyQuery): Promise<Draft> {
  const [{ reader, nowMs }, { service }] = [sources, query];
  const ofNode = !sources.catalog.has(service) && (await reader.run(explainingNode(sources, service)));
  if (ofNode) return { statements: toStatements('history', [ofNode]), facts: [], affected: [] };
  const atMs = query.at === undefined ? undefined : Date.parse(query.at);
  const { startMs } = reader.start;
  if (atMs !== undefined && atMs < startMs - 1_000) {
    const limit = phrase`The history does not reach back to ${timeOf(atMs)}. It begins at ${timeOf(startMs)}.`;
    return { statements: toStatements('history', [limit]), facts: [], affected: [] };
  }
  const isFuture = atMs !== undefined && atMs > nowMs + clockLagMs;
  const inquiry: Inquiry = {
    service,
    nowMs,
    atMs: isFuture ? undefined : atMs,
    environment: query.environment as Environment | undefined,
    revision: atMs === undefined || isFuture ? reader.lastRevision : await reader.revisionAt(atMs),
    budget: { left: budgetOfService },
  };
  const explanation =
    inquiry.atMs === undefined
      ? await addBoundary(
          sources,
          inquiry,
          await addPreviewLoss(sources, inquiry, await explainPresent(sources, inquiry)),
        )
      : await explainPast(sources, inquiry);
  if (!isFuture) return explanation;
  const note = phrase`${timeOf(atMs)} is after the end of the history, so this is the latest state.`;
  return { ...explanation, statements: [...toStatements('history', [note]), ...explanation.statements] };
}

async function explainPresent(sources: Sources, inquiry: Inquiry): Promise<Draft> {
  const { catalog, rosters, reader } = sources;
  const { service, nowMs, environment } = inquiry;
  const verdicts = new Verdicts(sources);
  const whole = await reader.run(verdicts.judging(service));
  const verdict = await reader.run(selectingVerdict(catalog, service, whole, environment));
  const source = new Facts({ ...sources, environment: environmentOfVerdict(verdict) }, verdicts);
  if (standsForNodes(service) && !nodesIn(catalog)[Symbol.iterator]().next().done) {
    const summary = summaryOfNodes(worstNodeProblems(await reader.run(listingNodeProblems(sources))));
    return { statements: toStatements('history', [summary]), verdict, facts: [], affected: [] };
  }
  const focused = { ...focusedOn(verdict, inquiry), rosters: rosters.of(service) };
  const investigation = await investigate(sources, focused);
  const facts = distinctFacts(await reader.run(source.listing(service, verdict, investigation.past.events)));
  const { outage, hasLater, timeline } = investigation;
  const selected = { ...inquiry, environment: investigation.environment };
  const lasts = outage?.isCurrent === true && !outage.end && !hasLater;
  const loops = (verdict.state === 'flapping' && rosterIn(focused.rosters, verdict)?.failureSeries) || [];
  const isOfLoop = loops.some((series) => isFlapping(series) && series.sinceMs <= (outage?.end?.atMs ?? nowMs));
  // A problem of the present is not explained by an outage that is over, unless that outage is part of a crash loop.
  const isRelevant = lasts || hasLater || !verdict.needs_attention || isOfLoop;
  const trail = new CallTrail(sources, await reader.run(verdicts.findingCalls()));
  const ofOutage: Account =
    outage && isRelevant
      ? await explainOutage(sources, inquiry, investigation, outage, facts, lasts || isOfLoop ? trail : undefined)
      : await reader.run(explainingNoOutage(sources, inquiry, investigation, verdict));
  const guesses = lasts ? undefined : await findCausesOfCalls(sources, trail, investigation.past, verdict, facts);
  const account = guesses ? addGuesses(ofOutage, guesses, sources) : ofOutage;
  const pastCalls = await reader.run(findingPastCalls(sources, service, timeline.covers));
  const present = { ...sources, verdict, facts, inquiry, investigation, lasts, hasPastCalls: pastCalls.length > 0 };
  const current = locateCurrentProblem(present, lasts || isOfLoop ? outage : undefined);
  const ended = current ? undefined : locateFailedCalls(sources.calls, inquiry, timeline, outage);
  // The table of an earlier outage does not show the calls that have failed since.
  const later = pastCalls.findLast(({ at }) => !current && outage?.end && Date.parse(at) > outage.end.atMs);
  const onCalls = ended?.sentence ?? (later && phrase`At ${timeOf(Date.parse(later.at))}, ${later}`);
  return complete(sources, selected, investigation.past, current ?? ended ?? locateOutage(outage), {
    ...answerPresent(present, { ...account, history: [...account.history, onCalls] }),
    facts: [...account.facts, ...pastCalls.map(({ at, text }): Fact => ({ kind: 'effect', service, at, text }))],
    verdict,
    ...(facts.length > 0 && { current_facts: facts.map(toServiceFact) }),
  });
}

function locateOutage(outage: Outage | undefined): Problem | undefined {
  if (!outage) return undefined;
  const { loss, begin, end } = outage;
  const beginnings = [latestMsOf(loss), begin?.atMs ?? Number.NaN].filter(Number.isFinite);
  return { environment: environmentOf(loss.instance), callers: [], beginnings, untilMs: end?.atMs ?? Infinity };
}

/** Finds the alarm of failing calls at the time of the question, or else the latest one, unless the outage covers it. */
function locateFailedCalls(
  calls: CallEvidence | undefined,
  { service, atMs }: Inquiry,
  { covers }: Timeline,
  outage?: Outage,
) {
  const outageEndMs = locateOutage(outage)?.untilMs ?? 0;
  const period = calls?.callReports.periodsOf(service, 'service').findLast((each) => {
    const isAsked = covers((each.calledIn || undefined) as Environment | undefined);
    const isInTime = atMs === undefined || (each.sinceMs - currentMs <= atMs && atMs <= each.atMs + currentMs);
    return isAsked && isInTime && isRepeated(each) && each.sinceMs > outageEndMs;
  });
  if (!period) return undefined;
  const { caller, calledIn, firstFailureMs: sinceMs, atMs: untilMs } = period;
  const sentence = phrase`${caller.name} reported failing calls to ${service} from ${timeOf(sinceMs)} to ${timeOf(untilMs)}.`;
  return {
    environment: (calledIn || undefined) as Environment | undefined,
    callers: [caller.name],
    beginnings: [sinceMs],
    untilMs,
    sentence,
  };
}

/** @param outage is given only if it is part of the current problem */
function locateCurrentProblem({ verdict, facts, nowMs }: Present, outage?: Outage): Problem | undefined {
  const own = facts.filter(({ environment }) => environment === verdict.environment);
  const ofOutage = locateOutage(outage);
  const spreads = verdict.failing_calls?.steady?.map(({ since }) => Date.parse(since)) ?? [];
  const beginnings = [...beginningsOf(own), ...spreads, ...(ofOutage?.beginnings ?? [])];
  // Some alarms, such as that of a minimum, follow planned work and have no failure.
  if (beginnings.length === 0 && verdict.needs_attention)
    beginnings.push(nowMs, ...own.flatMap(({ kind, atMs }) => (kind === 'loss' && atMs) || []));
  if (beginnings.length === 0) return undefined;
  const environment = ofOutage ? ofOutage.environment : namedEnvironmentOf(verdict);
  return { environment, callers: own.flatMap(({ callers = [] }) => callers), beginnings, untilMs: Infinity };
}

/** If the boundary leaves a caller without an instance, the explanation ends with the error of that caller's lookup. */
async function addBoundary(sources: Sources, { service, environment }: Inquiry, draft: Draft): Promise<Draft> {
  const text = await sources.reader.run(describingBoundary(sources, service, environment));
  if (!text || draft.current_facts?.some((each) => each.text === text)) return draft;
  const fact = toServiceFact({ kind: 'traffic', subject: service, environment, text });
  const statements = [...draft.statements, ...toStatements('fact', [text])];
  return { ...draft, statements, current_facts: [...(draft.current_facts ?? []), fact] };
}

/** If a preview has lost its last instance, the explanation begins with that loss, and goes on with what its callers get. */
async function addPreviewLoss(sources: Sources, inquiry: Inquiry, ofBase: Draft): Promise<Draft> {
  const { verdict, current_facts = [], leaders } = ofBase;
  const { service, environment } = inquiry;
  if (!verdict || !lacksInPreview(sources, service, environment)) return ofBase;
  const own: Inquiry = { ...inquiry, covers: (each) => each === environment, budget: { left: budgetOfService } };
  const investigation = await investigate(sources, own);
  const { outage, past } = investigation;
  const events = past.events.toReversed();
  const loss = await sources.reader.run(findingPreviewLoss(sources, service, events, environment, verdict));
  if (!loss) return ofBase;
  const account = outage && (await explainOutage(sources, inquiry, investigation, outage));
  const { period: _, history: _history, guesses = [], ...found } = account ?? { ...ofBase, history: [] };
  // While the preview keeps the name, the rest of the explanation would only repeat the loss.
  const rest = ofBase.statements.filter(({ kind }) => verdict.environment !== environment || kind === 'verdict');
  const statements = [...toStatements('fact', [loss]), ...toStatements('history', guesses), ...rest];
  const draft = { ...found, statements, verdict, current_facts: [toServiceFact(loss), ...current_facts] };
  return {
    ...(await addChanges(sources, past, locateOutage(outage), draft)),
    environment,
    ...(leaders && { leaders }),
  };
}

/** The guesses are about failing calls, and the account can be about an earlier outage. */
function addGuesses(account: Account, guesses: Guesses, registry: RegistryFacts): Account {
  const ofCalls = listLikelyCauses(guesses);
  const sentences = describeGuesses(guesses, registry).filter(Boolean);
  return sentences.length > 0 ? { ...account, ...ofCalls, guesses: sentences } : account;
}

async function explainPast(sources: Sources, inquiry: Inquiry): Promise<Draft> {
  const { reader } = sources;
  const investigation = await investigate(sources, inquiry);
  const { outage, timeline, past, environment } = investigation;
  const account = outage
    ? await explainOutage(sources, inquiry, investigation, outage)
    : await reader.run(explainingNoOutage(sources, inquiry, investigation));
  const { period, history, guesses = [], ...found } = account;
  const { serving, usual } = timeline.census;
  const count = `${usual > serving ? `${serving} of ` : ''}${counted(Math.max(usual, serving), 'instance')}`;
  // Only the last failure of each caller is kept. It counts here even if it still raises an alarm.
  const calls = sources.calls && { ...sources.calls, nowMs: Number.POSITIVE_INFINITY };
  const failedCalls = await reader.run(findingPastCalls({ ...sources, calls }, inquiry.service, timeline.covers));
  const isNear = ({ at }: Pick<Fact, 'at'>) => Math.abs(Date.parse(at) - (inquiry.atMs ?? 0)) <= shortlyMs;
  const ofCalls = outage ? undefined : locateFailedCalls(sources.calls, inquiry, timeline);
  const statements = toStatements('history', [
    ofCalls?.sentence,
    period && phrase`${inquiry.service} ${period}`,
    ...history,
    ...guesses,
    usual > 0 && `At that time, ${count} ${serving === 1 || usual === 1 ? 'was' : 'were'} serving.`,
    ...failedCalls.filter(isNear).map((each) => phrase`At ${timeOf(Date.parse(each.at))}, ${each}`),
  ]);
  // Without an outage, the table has the changes that came shortly before the time of the question.
  const { atMs = 0 } = inquiry;
  const problem = locateOutage(outage) ?? ofCalls ?? { environment, callers: [], beginnings: [atMs], untilMs: atMs };
  return complete(sources, { ...inquiry, environment }, past, problem, { ...found, statements });
}

/** Adds the table of changes, the leaders, and the latest uses of `expect`. */
async function complete(
  sources: Sources,
  inquiry: Inquiry,
  past: ServicePast,
  problem: Problem | undefined,
  draft: Draft,
) {
  const { service, environment } = inquiry;
  const leaders = await findLeaders(sources, inquiry, past);
  const stated = past.expectations
    .filter((each) => !environment || each.environment === environment)
    .slice(-3)
    .map(({ at, actor, text }): Fact => ({ kind: 'change', at, service, ...(actor && { actor }), text }));
  const answer = await addChanges(sources, past, problem, { ...draft, facts: [...draft.facts, ...stated] });
  return { ...(environment && { environment }), ...answer, ...(leaders.length > 0 && { leaders }) };
}

async function addChanges(
  sources: Sources,
  past: ServicePast,
  problem: Problem | undefined,
  draft: Draft,
): Promise<Draft> {
  const isOwn = ({ registration: { metadata } }: Instance): boolean =>
    metadata.environment === problem?.environment || !isPreview(metadata.environment);
  const hasRun = past.unseen > 0 || past.initial.some(isOwn);
  const first = hasRun ? undefined : past.events.find(({ instance }) => isOwn(instance));
  if (!problem) return { ...draft, facts: sortByTime(draft.facts) };
  const { earlier = [], ...table } = await makeChangeTable(sources, { ...problem, service: past.service, first });
  return { ...draft, facts: sortByTime([...listEarlierChanges(earlier, draft.facts), ...draft.facts]), ...table };
}

/** @param trail is given only if the outage is the trouble that the current facts describe */
async function explainOutage(
  sources: Sources,
  { atMs, environment }: Inquiry,
  { past, searchedMs, hasLater, environment: selected }: Investigation,
  outage: Outage,
  facts: readonly FoundFact[] = [],
  trail?: CallTrail,
): Promise<Account> {
  const isPresent = trail !== undefined;
  const { loss, begin, end } = outage;
  const story = await findCauses(sources, outage, facts, trail);
  const { own, affected } = story;
  // The current facts show only the crash, and not the reboot behind it.
  const isReboot = own.cause === 'node' && loss.kind === 'crash';
  const reason = isStated(loss, story) && !isReboot ? undefined : reasonOf(story);
  // The verdict names the environment of a question about the present, unless only the history knows that environment.
  const isNamed = atMs === undefined && (environment !== undefined || sources.catalog.has(past.service));
  const needsName = environment !== undefined || selected !== assumedEnvironment || hasRunElsewhere(past);
  const period = periodOf(outage, searchedMs, needsName && !isNamed ? selected : undefined);
  return {
    ...(!isPresent && { period: phrase`${period}${reason && phrase`, because ${reason}`}.` }),
    history: [
      isPresent && reason && loss.event && phrase`It began when ${reason}.`,
      ...describeOutage(story, !isPresent),
      hasLater && !end && 'The service has too many later changes to find the end of this outage.',
    ],
    guesses: [describeOtherFailures(story), ...describeGuesses(story, sources)],
    ...(begin && { began_at: formatTimestamp(begin.atMs) }),
    ...(end && { ended_at: formatTimestamp(end.atMs) }),
    ...(own.cause && (loss.event || own.refusal) && { cause: own.cause }),
    ...listLikelyCauses(story),
    facts: await sources.reader.run(collectingFacts(story, past.events)),
    affected: affected.map(nameOf).sort(),
  };
}

function hasRunElsewhere({ initial, events }: ServicePast): boolean {
  const environments = [...initial, ...events.map(({ instance }) => instance)].map(environmentOf);
  return environments.some((each = assumedEnvironment) => each !== assumedEnvironment && !isPreview(each));
}

/** Finds what was recorded about an outage, and judges each suspect. */
async function findCauses(sources: Sources, outage: Outage, facts: Story['facts'], trail?: CallTrail): Promise<Story> {
  const [{ reader, clusterEvents, refusals }, { loss }] = [sources, outage];
  const own = ownCauseOf(loss, sources, await findBootedNode(reader, loss));
  const around = await findSurroundings(sources, outage);
  const { affected, together, dependents } = around;
  const isLikely = (suspect: Suspect) => reader.run(judgingSuspect(suspect, outage, together));
  const gap = own.gap && (await isLikely(ofRegistry(own.gap, dependents))) ? own.gap : undefined;
  const silence = own.refusal || gap || isCrash(loss.removal) ? undefined : around.silence;
  const hasFailedNode = facts.some(
    ({ kind, losses = [] }) =>
      kind === 'node' && losses.some(({ instance }) => instance.leaseId === loss.instance.leaseId),
  );
  // Evidence about the instance and its host comes first. A dependency that failed at the same time shared their fate.
  const isOwn = own.refusal || own.cause === 'node' || silence?.host || hasFailedNode;
  const search = new DependencySearch(sources, trail);
  const failedFirst = await search.follow(isOwn ? undefined : troubleOfOutage(outage));
  const root = failedFirst.at(-1);
  const isOfDependency =
    root &&
    !silence?.others.includes(root.service) &&
    !(root.outage && sharesMassSilence(loss, root.outage.loss, clusterEvents)) &&
    (await isLikely(
      ofDependency(loss, root, await reader.run(findingDependents(sources, root.service, loss, around.failures))),
    ));
  const isOfRelease =
    loss.release && !isOwn && !silence && (await isLikely(ofRelease(outage, loss.release, dependents)));
  const guesses: Guesses = {
    service: nameOf(loss),
    earliestMs: earliestMsOf(loss),
    gap,
    chain: isOfDependency ? failedFirst : [],
    earlier: search.earlier,
    release: isOfRelease ? loss.release : undefined,
  };
  const surroundings = { affected, together, silence: isOfDependency ? undefined : silence };
  return { ...guesses, ...surroundings, clusterEvents, refusals, outage, facts, own };
}
