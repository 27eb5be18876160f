/**
 * Collects the verdict and the counts of every service in each environment, and the state of every node, for the metrics.
 * A preview has no series, because each pull request would add new ones.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { NodeState, ServiceState, ServiceStates } from '../../../shared/model/overview.ts';
import { type EnvironmentVerdict, namedEnvironmentOf, verdictsOutsidePreviews } from '../../../shared/model/verdict.ts';
import { isTakenAsUp, standingOf } from '../../../shared/replicated/conditions.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { nodesIn } from '../../../state/registry/catalog/node-instances.ts';
import { coveringVerdict, environmentOfVerdict, listedAmong } from '../subject.ts';
import { type Records, Verdicts } from './index.ts';
import { beyondPreviews, distinctIn, examinedMissing } from './needs.ts';
import { type Tallies, tallying } from './tally.ts';

/** If the work takes several slices, the result may reflect some changes that were applied meanwhile. */
export function* findingServiceStates(records: Records): Sliced<ServiceStates> {
  const { catalog } = records;
  const verdicts = new Verdicts(records);
  const lost = yield* verdicts.findingLostDependents();
  const reported = yield* verdicts.findingCalls();
  const services: ServiceState[] = [];
  // These services can need attention without any instance.
  const unlisted = [records.rosters.unsettledServices(), lost.keys(), reported.keys(), examinedMissing(catalog)];
  for (const service of distinctIn([listedNamesIn(catalog), ...unlisted])) {
    if (slice.isOver()) yield;
    if (standsForNodes(service)) continue;
    const verdict = yield* verdicts.judging(service);
    const listed = beyondPreviews(catalog.service(service));

    const tallies = listed && (yield* tallying(listed));
    for (const each of verdictsOutsidePreviews(verdict)) {
      const hasEnded = each.state === 'stopped' && !each.vanished;
      if (!hasEnded || listedAmong(listed, coveringVerdict(each))) services.push(stateIn(service, each, tallies));
    }
  }
  return { services, nodes: yield* findingNodeStates(catalog) };
}

function stateIn(service: string, verdict: EnvironmentVerdict, tallies: Tallies | undefined): ServiceState {
  const { serving, failed, starting = 0, region, min_up } = verdict;
  const instances = { serving, draining: 0, starting: 0, unknown: 0, failed };
  const idle = tallies?.get(namedEnvironmentOf(verdict))?.idle;
  if (idle) {
    // An instance that starts during its drain counts as draining, and one that has no result yet as unknown.
    const unready = Math.max(0, starting - idle.unchecked);
    const restarting = Math.min(unready, idle.unhealthyInDrain);
    instances.starting = unready - restarting;
    instances.draining = idle.leaving + restarting;
    instances.unknown = idle.unknown;
  }
  // The alerts take these states for the end of a trouble, which a restart of the registry must not hide.
  const state = verdict.state !== 'presumed' ? verdict.state : region ? 'remote' : 'up';
  return { service, environment: environmentOfVerdict(verdict), state, minUp: min_up, instances };
}

function* listedNamesIn(catalog: ReadonlyCatalog): Iterable<string> {
  for (const service of catalog.allServices())
    if (beyondPreviews(service) || catalog.dependents.countOf(service.name) > 0) yield service.name;
}

function* findingNodeStates(catalog: ReadonlyCatalog): Sliced<readonly NodeState[]> {
  const nodes = new Map<string, NodeState>();
  for (const { node, instance } of nodesIn(catalog)) {
    const state = isTakenAsUp(instance) ? 'up' : standingOf(instance).hasFailed ? 'down' : 'unknown';
    nodes.set(node, { node, state, isDraining: instance.maintenance?.draining === true });
    if (slice.isOver()) yield;
  }
  return [...nodes.values()];
}
