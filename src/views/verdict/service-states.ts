/** Collects the verdict and the counts of every service in each environment, and the state of every node, for the metrics. */

import { type Sliced, slice } from '../../base/slices.ts';
import { agentService, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { NodeState, ServiceState, ServiceStates } from '../../model/overview.ts';
import { assumedEnvironment } from '../../model/records.ts';
import { conditionOf, isTakenAsUp } from '../../model/traffic.ts';
import { verdictsOf } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { type Records, Verdicts } from './index.ts';
import { maxMissing } from './needs.ts';
import { findingStarting } from './rollouts.ts';
import { emptyTally, tallying } from './tally.ts';

/** If the work takes several slices, the result may reflect some changes that were applied meanwhile. */
export function* findingServiceStates(records: Records): Sliced<ServiceStates> {
  const { catalog, history, nowMs } = records;
  const none = emptyTally();
  const verdicts = yield* Verdicts.preparing(records);
  const lost = yield* verdicts.findingLostDependents();
  const services: ServiceState[] = [];
  // A name can come twice, and Prometheus rejects a repeated series. The instances of `agentService` stand for nodes.
  const seen = new Set([agentService]);
  for (const service of namesIn(catalog, verdicts.failing, lost.keys())) {
    if (slice.isOver()) yield;
    if (seen.has(service)) continue;
    seen.add(service);
    const verdict = yield* verdicts.judging(service);
    const listed = catalog.service(service);
    if (!listed && verdict.state === 'stopped') continue;
    const tallies = listed && (yield* tallying(listed));
    const excused = listed?.counts.unhealthy ? yield* findingStarting(listed, history, nowMs) : undefined;
    for (const { environment = assumedEnvironment, state, serving, failed, min_up } of verdictsOf(verdict)) {
      const { draining, terminating, unknown, unhealthy } = tallies?.get(environment) ?? none;
      const instances = { serving, draining: draining + terminating, starting: 0, unknown, failed };
      // The verdict counts these instances neither as serving nor as failed.
      for (const id of unhealthy) {
        if (excused?.has(id)) instances[listed?.find(id)?.instance.maintenance?.draining ? 'draining' : 'starting']++;
        if (slice.isOver()) yield;
      }
      services.push({ service, environment, state, minUp: min_up, instances });
    }
  }
  return { services, nodes: yield* findingNodeStates(catalog) };
}

/** Yields the listed services, and those that can need attention without any instance. */
function* namesIn(catalog: ReadonlyCatalog, failing: Iterable<string>, needed: Iterable<string>): Iterable<string> {
  for (const { name } of catalog.allServices()) yield name;
  yield* failing;
  yield* needed;
  let left = maxMissing;
  for (const name of catalog.dependents.missing) {
    if (left-- === 0) break;
    yield name;
  }
}

function* findingNodeStates(catalog: ReadonlyCatalog): Sliced<readonly NodeState[]> {
  const nodes = new Map<string, NodeState>();
  for (const { instance } of catalog.service(agentService)?.entries() ?? []) {
    const node = nodeNameOf(instance.registration);
    if (node !== undefined) {
      const state = isTakenAsUp(instance) ? 'up' : conditionOf(instance).health === 'unhealthy' ? 'down' : 'unknown';
      nodes.set(node, { node, state, isDraining: instance.maintenance?.draining === true });
    }
    if (slice.isOver()) yield;
  }
  return [...nodes.values()];
}
