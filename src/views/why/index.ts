/*
 * Explains an outage in four steps. `investigation.ts` reads the events of the service, and finds the outage with
 * `timeline.ts` and `outages.ts`. `dependencies.ts` does the same for its dependencies. `surroundings.ts` finds the other
 * services that failed. `summary.ts` and `facts.ts` put the result into words. For a service with candidates,
 * `leaders.ts` adds which instance leads.
 */

import { OneAtATime } from '../../base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../../base/runtime/scheduler.ts';
import type { History } from '../../history/history.ts';
import type { Explanation, WhyQuery } from '../../model/causes/explanation.ts';
import { noRefusals, type Refusals } from '../../model/causes/refused-heartbeats.ts';
import type { Environment } from '../../model/records.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import { registryClauseOf } from './causes.ts';
import { dependenciesDownNow, findFailedDependencies } from './dependencies.ts';
import { EventReader } from './event-reader.ts';
import { collectingFacts } from './facts.ts';
import { type Inquiry, type Investigation, investigate } from './investigation.ts';
import { findLeaders } from './leaders.ts';
import { explainingNoOutage } from './no-outage.ts';
import { isPassing } from './outages.ts';
import { listOf, timeOf } from './sentences.ts';
import { summaryOf } from './summary.ts';
import { findSurroundings } from './surroundings.ts';

/** How much each step may read from the archive. `Budget` explains the unit. */
const budgets = { service: 120, dependencies: 150, surroundings: 100, leaders: 50 } as const;

/** The state's clock advances only with entries of the log, so a time this far after it is not yet the future. */
const clockLagMs = 60_000;

/** The explanations of a member run one at a time, because each keeps pages of the archive in memory. */
const queues = new WeakMap<History, OneAtATime>();

type State = Pick<RegistryState, 'catalog' | 'position' | 'clusterEvents' | 'copies'>;

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export function explain(
  state: State,
  history: History,
  scheduler: Scheduler,
  requester: Requester,
  query: WhyQuery,
  _refusals: Refusals = noRefusals,
): Promise<Explanation> {
  const queue = queues.get(history) ?? new OneAtATime();
  queues.set(history, queue);
  return queue.run(requester.client, async () => {
    await scheduler.next(requester);
    return explainNow(state, new EventReader(history, scheduler, requester), query);
  });
}

async function explainNow(state: State, reader: EventReader, query: WhyQuery): Promise<Explanation> {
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
  const investigation = await investigate({ catalog: state.catalog, reader }, inquiry);
  const outage = await explainOutage(state, reader, inquiry, investigation);
  const budget = { left: budgets.leaders };
  const leaders = await findLeaders(reader, inquiry, investigation.past, state.clusterEvents(), budget);
  const summary = [outage.summary, ...sentencesOnRegions(state, inquiry)].join(' ');
  const explanation = { ...outage, summary, ...(leaders.length > 0 && { leaders }) };
  if (!isFuture) return explanation;
  const note = `${timeOf(atMs)} is after the end of the history, so this is the latest state.`;
  return { ...explanation, summary: `${note} ${explanation.summary}` };
}

/** Names the peer regions in which the service is up, if it is not up here. Copies are not searched for an earlier time. */
function sentencesOnRegions(state: State, { service, environment, atMs }: Inquiry): readonly string[] {
  const isUpIn = (catalog: ReadonlyCatalog): boolean => {
    const listed = catalog.service(service);
    return ((environment ? listed?.countsIn(environment) : listed?.counts)?.up ?? 0) > 0;
  };
  if (atMs !== undefined || isUpIn(state.catalog)) return [];
  const regions = [...state.copies.all()].flatMap(([name, catalog]) => (isUpIn(catalog) ? [name] : [])).sort();
  if (regions.length === 0) return [];
  const where = `the ${regions.length > 1 ? 'regions' : 'region'} ${listOf(regions)}`;
  return [`${service} is up in ${where}, where clients find it if they ask for the nearest region.`];
}

async function explainOutage(
  state: State,
  reader: EventReader,
  inquiry: Inquiry,
  investigation: Investigation,
): Promise<Explanation> {
  const { service, atMs, nowMs } = inquiry;
  const { catalog } = state;
  const sources = { catalog, reader };
  const clusterEvents = state.clusterEvents();
  const { outage, timeline, past, searchedMs, hasLater } = investigation;
  const down = atMs === undefined ? dependenciesDownNow(catalog, timeline.latest) : [];
  const warning =
    down.length > 0 ? [`It depends on ${listOf(down)}, which ${down.length > 1 ? 'are' : 'is'} down now.`] : [];
  if (!outage) {
    const calm = await reader.run(explainingNoOutage(catalog, inquiry, investigation, clusterEvents));
    return { ...calm, summary: [calm.summary, ...warning].join(' ') };
  }
  const chain = await findFailedDependencies(sources, outage, nowMs, { left: budgets.dependencies });
  const { affected, region } = await findSurroundings(sources, outage, { left: budgets.surroundings });
  const { begin, end } = outage;
  const lasts = outage.isCurrent && !end && !hasLater;
  const { cause, sentences } = summaryOf({ service, outage, lasts, searchedMs, chain, region, clusterEvents });
  const latest = timeline.downtimes.at(-1);
  const isOver = atMs === undefined && !outage.isCurrent;
  const restart = isOver && latest?.loss.kind === 'restart' && !isPassing(outage.loss) ? latest.begin : undefined;
  const summary = [
    ...(isOver ? [`${service} is up now.`] : []),
    ...sentences,
    ...(hasLater && !end ? ['The service has too many later changes to find the end of this outage.'] : []),
    ...(restart && restart.revision > (begin?.revision ?? 0)
      ? [`Later, its status was unknown for a while, because ${registryClauseOf(restart)} at ${timeOf(restart.atMs)}.`]
      : []),
    ...(chain.length > 0 && !isOver ? [] : warning),
  ].join(' ');
  return {
    service,
    summary,
    ...(begin && { began_at: formatTimestamp(begin.atMs) }),
    ...(end && { ended_at: formatTimestamp(end.atMs) }),
    ...(cause && { cause }),
    facts: await reader.run(collectingFacts({ outage, events: past.events, chain, affected, clusterEvents })),
    affected: affected.map(({ instance }) => instance.registration.name).sort(),
  };
}
