/*
 * Explains an outage in four steps. `investigation.ts` reads the events of the service, and finds the outage with
 * `timeline.ts` and `outages.ts`. `dependencies.ts` does the same for its dependencies. `surroundings.ts` finds the other
 * services that failed. `summary.ts` and `facts.ts` put the result into words. For a service with candidates,
 * `leaders.ts` adds which instance leads. The state of the present is the verdict, whose evidence `present.ts` describes.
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
import { type Records, Verdicts } from '../verdict/index.ts';
import { scopesOf } from '../verdict/scopes.ts';
import { type Tallies, tallying } from '../verdict/tally.ts';
import { describingAbsent } from './absent.ts';
import { type OwnCause, ownCauseOf, registryClauseOf } from './causes.ts';
import { describingDependencies, findFailedDependencies } from './dependencies.ts';
import { EventReader } from './event-reader.ts';
import { collectingFacts } from './facts.ts';
import { type Inquiry, type Investigation, investigate } from './investigation.ts';
import { findLeaders } from './leaders.ts';
import { isCrash, type Loss } from './losses.ts';
import { explainingNoOutage } from './no-outage.ts';
import { findNodeCause, nodeClauseOf, summaryOfNodes } from './node-cause.ts';
import { isPassing, type Outage } from './outages.ts';
import { describingPresent, isStateOf } from './present.ts';
import { timeOf } from './sentences.ts';
import { sharesMassSilence } from './shared-silence.ts';
import { summaryOf } from './summary.ts';
import { findSurroundings } from './surroundings.ts';

/** How much each step may read from the archive. `Budget` explains the unit. */
const budgets = { service: 120, dependencies: 150, surroundings: 100, node: 50, leaders: 50 } as const;

/** The state's clock advances only with entries of the log, so a time this far after it is not yet the future. */
const clockLagMs = 60_000;

/** The explanations of a member run one at a time, because each keeps pages of the archive in memory. */
const queues = new WeakMap<History, OneAtATime>();

type State = Pick<RegistryState, 'catalog' | 'position' | 'clusterEvents' | 'copies' | 'rosters' | 'drainedTombstones'>;

interface Means {
  readonly state: State;
  readonly history: History;
  readonly refusals: Refusals;
  readonly reader: EventReader;
}

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export function explain(
  state: State,
  history: History,
  scheduler: Scheduler,
  requester: Requester,
  query: WhyQuery,
  refusals: Refusals = noRefusals,
): Promise<Explanation> {
  const queue = queues.get(history) ?? new OneAtATime();
  queues.set(history, queue);
  return queue.run(requester.client, async () => {
    await scheduler.next(requester);
    return explainNow({ state, history, refusals, reader: new EventReader(history, scheduler, requester) }, query);
  });
}

async function explainNow(means: Means, query: WhyQuery): Promise<Explanation> {
  const { state, history, refusals, reader } = means;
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
  };
  const { catalog, copies } = state;
  const records = { catalog, copies, rosters: state.rosters, refusals, history: history.recent, nowMs };
  const present = inquiry.atMs === undefined ? await reader.run(findingPresent(records, inquiry)) : undefined;
  const [first] = standsForNodes(service) ? nodesIn(catalog) : [];
  if (first) {
    const summary = summaryOfNodes(await reader.run(findingNodeProblems(catalog, refusals, nowMs)));
    return { service, summary, ...(present && { verdict: present.verdict }), facts: [], affected: [] };
  }
  const focused = present ? focusedOn(present, inquiry) : inquiry;
  const investigation = await investigate({ catalog, reader }, focused);
  const outage = await explainOutage(means, focused, investigation, present);
  const budget = { left: budgets.leaders };
  const leaders = await findLeaders(reader, inquiry, investigation.past, state, budget);
  const refused = present ? await reader.run(describingRefusals(catalog, service)) : [];
  const explanation = {
    ...outage,
    summary: [outage.summary, ...refused].join(' '),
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
  /** The ids of the instances that count as failed, in all environments. */
  readonly failed: ReadonlySet<string>;
}

function* findingPresent(records: Records, { service, environment }: Inquiry): Sliced<Present> {
  const verdicts = new Verdicts(records);
  const failed = new Set(
    records.rosters
      .of(service)
      .flatMap((roster) => roster.vacancies.all().flatMap(({ kind, of }) => (kind === 'planned' ? [] : of.id))),
  );
  const listed = records.catalog.service(service);
  const tallies: Tallies = listed ? yield* tallying(listed) : new Map();
  return {
    verdicts,
    failed,
    tallies,
    verdict: verdictIn(yield* verdicts.judging(service), environment),
  };
}

/** Narrows an inquiry to the instances of the verdict. Among several environments, it chooses one that needs attention. */
function focusedOn({ verdict, failed, tallies }: Present, inquiry: Inquiry): Inquiry {
  const { needs_attention, others, environment, environment_assumed } = verdict;
  const isChosen = needs_attention && others !== undefined;
  const isOfOne = isChosen || (inquiry.environment !== undefined && verdict.serving + verdict.failed > 0);
  return {
    ...inquiry,
    ...(isChosen && { environment }),
    ...(needs_attention && { failed }),
    covers: isOfOne
      ? scopesOf(new Set([environment_assumed ? undefined : environment]), tallies)[0]?.covers
      : undefined,
  };
}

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
  const { timeline, past, searchedMs, hasLater } = investigation;
  const verdict = present?.verdict;
  const outage = investigation.outage && endedBy(verdict, investigation.outage);
  const lasts = outage?.isCurrent === true && !outage.end && !hasLater;
  const warnings = present ? await reader.run(describingDependencies(catalog, present.verdicts, timeline.latest)) : [];
  const describePresent = async (named: ReadonlySet<string> = new Set()) =>
    verdict ? reader.run(describingPresent(state, refusals, inquiry, investigation, verdict, named)) : [];
  // A problem of the present is not explained by an outage that is over, unless the instances keep failing.
  if (!outage || (!lasts && !hasLater && verdict?.needs_attention && verdict.state !== 'flapping')) {
    const calm = await reader.run(explainingNoOutage(catalog, inquiry, investigation, clusterEvents, verdict));
    return { ...calm, summary: [calm.summary, ...(await describePresent()), ...warnings].join(' ') };
  }
  const recorded = ownCauseOf(outage, registry);
  const { refusal } = recorded;
  const mayBeNode = recorded.cause === 'node' || recorded.cause === 'drain';
  const node = mayBeNode ? await findNodeCause(sources, outage.loss, { left: budgets.node }) : undefined;
  const { affected, region, ...around } = await findSurroundings(sources, outage, { left: budgets.surroundings });
  const silence = refusal || recorded.cause === 'registry' || isCrash(outage.loss.removal) ? undefined : around.silence;
  const own: OwnCause = node
    ? { ...recorded, clause: node.clause }
    : silence
      ? { cause: 'heartbeats', clause: recorded.clause }
      : recorded;
  // Evidence about the instance and its host comes first. A dependency that failed at the same time shared their fate.
  const failedFirst =
    refusal || nodeClauseOf(outage.loss) || silence?.host
      ? []
      : await findFailedDependencies(sources, outage, nowMs, { left: budgets.dependencies });
  const root = failedFirst.at(-1);
  const sharesFate =
    root && (silence?.others.includes(root.service) || sharesMassSilence(outage.loss, root.outage.loss, clusterEvents));
  const chain = sharesFate ? [] : failedFirst;
  const { begin, end } = outage;
  const words = lasts ? wordsFor(outage, verdict, inquiry) : undefined;
  const shared = { node, region: node ? undefined : region, silence: chain.length > 0 ? undefined : silence };
  const { cause, sentences, named } = summaryOf(
    { service, outage, lasts, words, searchedMs, chain, ...shared, ...registry },
    own,
  );
  const evidence = await describePresent(lasts ? named : undefined);
  const isOmitted = ({
    instance: {
      registration: { id },
    },
  }: Loss) => !named.has(id) && !(lasts && verdict && (inquiry.failed?.has(id) || catalog.find(service, id)));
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
    facts: await reader.run(collectingFacts({ outage, events: past.events, chain, affected, clusterEvents, refusal })),
    affected: affected.map(({ instance }) => instance.registration.name).sort(),
  };
}

/** The verdict decides whether a lost instance is still missed. If it is not, the outage ended with its removal. */
function endedBy(verdict: Verdict | undefined, outage: Outage): Outage {
  if (!verdict || verdict.needs_attention || !outage.isPartial || outage.end) return outage;
  return { ...outage, isCurrent: false, end: outage.loss.removal ?? outage.loss.event };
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
