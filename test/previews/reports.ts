/** Reads the reports on the environments outside the previews. */

import { makingGraph } from '../../src/projections/views/graph.ts';
import { makingOverview } from '../../src/projections/views/overview-maker.ts';
import { findingServiceStates } from '../../src/projections/views/verdict/service-states.ts';
import { inOneGo } from '../../src/shared/base/slices.ts';
import { GraphMaker } from '../../src/shared/model/dependency-graph.ts';
import { omittingPreviews } from '../../src/shared/model/preview-graph.ts';
import { isPreview } from '../../src/shared/replicated/environment-names.ts';
import type { Environment } from '../../src/shared/replicated/records.ts';
import { type Fleet, otherEnvironments, services } from './fleet.ts';

/** All environments draw revisions, lease ids and leader tokens from the same counters, so the previews shift those. */
const sharedCounter = /revision|lease_id|token/;

function withoutCounters(report: unknown): unknown {
  const kept = (key: string, value: unknown): unknown => {
    if (sharedCounter.test(key)) return undefined;
    if (typeof value === 'string') return value.replace(/fencing token \d+/g, 'fencing token');
    // The verdict on a whole service has one entry for each of its environments.
    if (key !== 'others' || !Array.isArray(value)) return value;
    const others = value.filter(({ environment }) => !isPreview(environment));
    return others.length > 0 ? others : undefined;
  };
  return JSON.parse(JSON.stringify(report, kept));
}

export async function readReports(fleet: Fleet): Promise<Record<string, unknown>> {
  const { state, history, refusals } = fleet;
  const { catalog, copies, rosters, position } = state;
  const clusterEvents = state.clusterEvents();
  const records = {
    catalog,
    copies,
    refusals,
    rosters,
    clusterEvents,
    history: history.recent,
    nowMs: position.wallMs,
  };
  const graphIn = (environment?: Environment) =>
    inOneGo(makingGraph({ ...records, environment }, position, new GraphMaker())).value;
  // The other fields of the overview count the whole registry.
  const { problems, service_notes, vanished_services, minimum_notes, drained_instances, silences, instances_lost } =
    inOneGo(makingOverview(catalog, position, history.recent, records)).value;
  const reports: Record<string, unknown> = {
    overview: {
      problems,
      service_notes,
      vanished_services,
      minimum_notes,
      drained_instances,
      silences,
      instances_lost,
    },
    metrics: inOneGo(findingServiceStates(records)).services.toSorted((a, b) => a.service.localeCompare(b.service)),
    graph: inOneGo(omittingPreviews(graphIn())),
  };
  for (const environment of otherEnvironments) {
    reports[`graph of ${environment}`] = graphIn(environment);
    for (const service of services)
      reports[`why ${service} in ${environment}`] = await fleet.why(service, { environment }).catch(({ code }) => code);
  }
  return withoutCounters(reports) as Record<string, unknown>;
}
