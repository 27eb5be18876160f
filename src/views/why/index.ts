/*
 * Explains an outage in four steps. `investigation.ts` reads the events of the service, and finds the outage with
 * `timeline.ts` and `outages.ts`. `dependencies.ts` does the same for its dependencies. `surroundings.ts` finds the other
 * services that failed, with which `contrast.ts` judges the guesses. `summary.ts`, `facts.ts` and `remarks.ts` put the
 * result into words. `leaders.ts` adds which instance leads, and `present.ts` describes the evidence of the verdict.
 */

import { OneAtATime } from '../../base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../../base/runtime/scheduler.ts';
import type { Sliced } from '../../base/slices.ts';
import type { History } from '../../history/history.ts';
import type { Explanation, WhyQuery } from '../../model/causes/explanation.ts';
import { noRefusals, type Refusals } from '../../model/causes/refused-heartbeats.ts';
import { standsForNodes } from '../../model/nodes/nodes.ts';
import type { Environment } from '../../model/records.ts';
import { type Verdict, verdictIn, verdictStates, verdictText } from '../../model/verdict.ts';
import { nodesIn } from '../../registry/catalog/node-instances.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import { describingRefusals, findingNodeProblems } from '../nodes.ts';
import type { CallEvidence } from '../verdict/calls.ts';
import { type Records, Verdicts } from '../verdict/index.ts';
import { scopesOf } from '../verdict/scopes.ts';
import { type Tallies, tallying } from '../verdict/tally.ts';
import { describingAbsent } from './absent.ts';
import { addingCalls, explanationOfCalls } from './calls.ts';
import { ownCauseOf, type RegistryFacts, registryClauseOf } from './causes.ts';
import { contrasting, ofDependency, ofRegistry, ofRelease, type Suspect } from './contrast.ts';
import { describingDependencies, findFailedDependencies, type Search } from './dependencies.ts';
import { EventReader } from './event-reader.ts';
import { collectingFacts } from './facts.ts';
import { type Inquiry, type Investigation, investigate } from './investigation.ts';
import { findLeaders } from './leaders.ts';
import { isCrash, type Loss } from './losses.ts';
import { explainingNoOutage } from './no-outage.ts';
import { findNodeCause, nodeClauseOf, summaryOfNodes } from './node-cause.ts';
import { isPassing, type Outage } from './outages.ts';
import { describingPresent, isStateOf } from './present.ts';
import { remarking } from './remarks.ts';
import { timeOf } from './sentences.ts';
import { sharesMassSilence } from './shared-silence.ts';
import { summaryOf } from './summary.ts';
import { findingDependents, findSurroundings } from './surroundings.ts';

/** How much each step may read from the archive. `Budget` explains the unit. */
const budgets = { service: 120, dependencies: 150, surroundings: 100, node: 50, leaders: 50 } as const;

/** The state's clock advances only with entries of the log, so a time this far after it is not yet the future. */
const clockLagMs = 60_000;

/** The explanations of a member run one at a time, because each keeps pages of the archive in memory. */
const queues = new WeakMap<History, OneAtATime>();

interface Means {
  readonly state: RegistryState;
  readonly history: History;
  readonly refusals: Refusals;
  readonly calls: CallEvidence | undefined;
  readonly reader: EventReader;
}

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export function explain(
  state: RegistryState,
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
  const { state, history, refusals, calls, reader } = means;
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
  const { catalog, copies } = state;
  const records = { catalog, copies, rosters: state.rosters, refusals, calls, history: history.recent, nowMs };
  const present = inquiry.atMs === undefined ? await reader.run(findingPresent(records, inquiry)) : undefined;
  const [first] = standsForNodes(service) ? nodesIn(catalog) : [];
  if (first) {
    const summary = summaryOfNodes(await reader.run(findingNodeProblems(catalog, refusals, nowMs)));
    return { service, summary, ...(present && { verdict: present.verdict }), facts: [], affected: [] };
  }
  const focused = present ? { ...focusedOn(present, inquiry), rosters: state.rosters.of(service) } : inquiry;
  const investigation = await investigate({ catalog, reader }, focused);
  const recorded = await explainOutage(means, focused, investigation, present);
  const outage = present ? await reader.run(addingCalls(recorded, records, present, focused)) : recorded;
  const budget = { left: budgets.leaders };
  const leaders = await findLeaders(reader, inquiry, investigation.past, state, budget);
  const refused = present ? await reader.run(describingRefusals(catalog, service)) : [];
  const remarks = await reader.run(remarking(state.claims, focused, investigation, present?.verdict, outage.summary));
  const explanation = {
    ...outage,
    summary: [outage.summary, ...refused, ...remarks.sentences].join(' '),
    facts: [...outage.facts, ...remarks.facts].sort((one, other) => Date.parse(one.at) - Date.parse(other.at)),
    ...(present && { verdict: present.verdict }),
    ...(leaders.length > 0 && { leaders }),
  };
  if (!isFuture) return explanation;
  const note = `${timeOf(atMs)} is after the end of the history, so this is the latest state.`;
  return { ...explanation, summary: `${note} ${explanation.summary}` };
}

/** What the registry knows about the present. Only a question without a time has a verdict. */
interface Present {
  readonly verdicts: Verdicts;
  readonly verdict: Verdict;
  readonly tallies: Tallies;
}

function* findingPresent(records: Records, { service, environment }: Inquiry): Sliced<Present> {
  const verdicts = new Verdicts(records);
  const listed = records.catalog.service(service);
  const tallies: Tallies = listed ? yield* tallying(listed) : new Map();
  return { verdicts, tallies, verdict: verdictIn(yield* verdicts.judging(service), environment) };
}

/** Narrows an inquiry to the instances of the verdict. Among several environments, it chooses one that needs attention. */
function focusedOn({ verdict, tallies }: Present, inquiry: Inquiry): Inquiry {
  const { needs_attention, others, environment, environment_assumed } = verdict;
  const isChosen = needs_attention && others !== undefined;
  const isOfOne = isChosen || (inquiry.environment !== undefined && verdict.serving + verdict.failed > 0);
  return {
    ...inquiry,
    ...(isChosen && { environment }),
    covers: isOfOne
      ? scopesOf(new Set([environment_assumed ? undefined : environment]), tallies)[0]?.covers
      : undefined,
  };
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
async function explainOutage(
  { state, reader, refusals }: Means,
  inquiry: Inquiry,
  investigation: Investigation,
  present: Present | undefined,
): Promise<Explanation> {
  const { service, nowMs } = inquiry;
  const { catalog, copies } = state;
  const sources = { catalog, reader, copies, servedAbroad: new Map<string, string>() };
  const registry = { clusterEvents: state.clusterEvents(), refusals };
  const { clusterEvents } = registry;
  const { outage, timeline, past, searchedMs, hasLater } = investigation;
  const verdict = present?.verdict;
  const lasts = outage?.isCurrent === true && !outage.end && !hasLater;
  const warnings = present ? await reader.run(describingDependencies(catalog, present.verdicts, timeline.latest)) : [];
  const describePresent = async (named: ReadonlySet<string> = new Set()) =>
    verdict ? reader.run(describingPresent(state, refusals, inquiry, investigation, verdict, named)) : [];
  // A problem of the present is not explained by an outage that is over, unless the instances keep failing.
  const ofCalls = explanationOfCalls(service, verdict);
  if (ofCalls || !outage || (!lasts && !hasLater && verdict?.needs_attention && verdict.state !== 'flapping')) {
    const calm =
      ofCalls ?? (await reader.run(explainingNoOutage(catalog, inquiry, investigation, clusterEvents, verdict)));
    return { ...calm, summary: [calm.summary, ...(await describePresent()), ...warnings].join(' ') };
  }
  const { own, affected, ...found } = await findCauses(sources, outage, registry, nowMs);
  const [{ chain }, { refusal }] = [found, own];
  const likely = found.suspects.flatMap(({ cause, against }) => (against ? [] : cause));
  const { begin, end } = outage;
  const words = lasts ? wordsFor(outage, verdict, inquiry) : undefined;
  const { cause, sentences, named } = summaryOf(
    { service, outage, lasts, words, searchedMs, ...found, ...registry },
    own,
  );
  const evidence = await describePresent(lasts ? named : undefined);
  const failed = new Set(timeline.census.alarming.map(({ of }) => of.id));
  const isKnown = (id: string) => named.has(id) || (lasts && verdict && (failed.has(id) || catalog.find(service, id)));
  const isOmitted = ({ instance }: Loss) => !isKnown(instance.registration.id);
  const others = await reader.run(describingAbsent(outage.losses.filter(isOmitted), 'past', registry));
  const latest = timeline.downtimes.at(-1);
  const isOver = verdict !== undefined && !lasts;
  const restart = isOver && latest?.loss.kind === 'restart' && !isPassing(outage.loss) ? latest.begin : undefined;
  const summary = [
    ...(verdict && words === undefined ? [`${service} is ${verdictText(verdict)}${isOver ? ' now' : ''}.`] : []),
    ...(isOver ? [...evidence, ...sentences, ...others] : [...sentences, ...others, ...evidence]),
    ...(hasLater && !end ? ['The service has too many later changes to find the end of this outage.'] : []),
    ...(restart && restart.revision > (begin?.revision ?? 0)
      ? [`Later, its status was unknown for a while, because ${registryClauseOf(restart)} at ${timeOf(restart.atMs)}.`]
      : []),
    ...[...sources.servedAbroad]
      .slice(0, 3)
      .map(([name, peer]) => `Its dependency ${name} did not serve here then, but was up in the region ${peer}.`),
    ...(chain.length > 0 && !isOver ? [] : warnings),
  ].join(' ');
  return {
    service,
    summary,
    ...(begin && { began_at: formatTimestamp(begin.atMs) }),
    ...(end && { ended_at: formatTimestamp(end.atMs) }),
    ...(cause && { cause }),
    ...(likely.length > 0 && { likely_causes: likely }),
    facts: await reader.run(collectingFacts({ outage, events: past.events, chain, affected, clusterEvents, refusal })),
    affected: affected.map(({ instance }) => instance.registration.name).sort(),
  };
}

/** Finds what was recorded about an outage, and judges each suspect. */
async function findCauses(sources: Search, outage: Outage, registry: RegistryFacts, nowMs: number) {
  const [{ reader, catalog }, { loss }] = [sources, outage];
  const recorded = ownCauseOf(outage, registry);
  const around = await findSurroundings(sources, outage, { left: budgets.surroundings });
  const { affected, together, dependents } = around;
  const judge = (theory: Parameters<typeof contrasting>[0]) => reader.run(contrasting(theory, outage, together));
  const gap = recorded.gap && (await judge(ofRegistry(recorded.gap, dependents)));
  const isExplained = recorded.refusal || (gap && !gap.against);
  const mayBeNode = !isExplained && (recorded.cause === 'node' || recorded.cause === 'drain');
  const node = mayBeNode ? await findNodeCause(sources, loss, { left: budgets.node }) : undefined;
  const silence = isExplained || isCrash(loss.removal) ? undefined : around.silence;
  // Evidence about the instance and its host comes first. A dependency that failed at the same time shared their fate.
  const isOwn = recorded.refusal || nodeClauseOf(loss) || silence?.host;
  const failedFirst = isOwn ? [] : await findFailedDependencies(sources, outage, nowMs, { left: budgets.dependencies });
  const root = failedFirst.at(-1);
  const suspects: Suspect[] = [];
  if (
    root &&
    !silence?.others.includes(root.service) &&
    !sharesMassSilence(loss, root.outage.loss, registry.clusterEvents)
  ) {
    const reached = await reader.run(findingDependents(catalog, root.service, around.failures));
    suspects.push(await judge(ofDependency(loss, root, reached)));
  }
  const chain = suspects.some(({ against }) => !against) ? failedFirst : [];
  if (gap) suspects.push(gap);
  if (loss.release && !isOwn && !silence) suspects.push(await judge(ofRelease(loss, loss.release, dependents)));
  const own = { ...recorded, clause: node?.clause ?? recorded.clause };
  const region = node ? undefined : around.region;
  return { own, affected, together, suspects, chain, node, region, silence: chain.length > 0 ? undefined : silence };
}

/** Returns the words for a lasting outage, or `undefined` if the verdict needs a sentence of its own. */
function wordsFor(outage: Outage, verdict: Verdict | undefined, { environment: asked }: Inquiry): string | undefined {
  const environment = verdict ? asked : outage.environment;
  if (verdict && !isStateOf(verdict, outage)) return undefined;
  const state = isPassing(outage.loss) ? 'unknown' : outage.isPartial ? 'degraded' : 'down';
  const words = verdict ? verdictText(verdict) : verdictStates[state].word;
  const where = environment && outage.environment ? ` in ${environment}` : '';
  return words.endsWith(where) ? words : `${words}${where}`;
}
