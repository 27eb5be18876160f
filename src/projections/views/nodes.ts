/**
 * Decides when a node is the cause of a failure, and which nodes need attention. The nodes' own instances are
 * reported only here: they give their own service no problem, so a dead host is no outage of that service.
 */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { joinPhrases, phrase, timeOf } from '../../shared/base/text/phrases.ts';
import { TopN } from '../../shared/base/top-n.ts';
import { graceMs } from '../../shared/model/grace.ts';
import type { NodeProblem } from '../../shared/model/nodes/node-problems.ts';
import { isExternal, nodeOfRecord } from '../../shared/model/nodes/node-records.ts';
import { type RefusedService, refusalText, refusedServicesOf } from '../../shared/model/nodes/refused-services.ts';
import type { Overview } from '../../shared/model/overview.ts';
import { isServing } from '../../shared/replicated/conditions.ts';
import { keyOfNode } from '../../shared/replicated/consul/compat.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { isNodeInstance, nodeNameOf, silentSince, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { anyNodeNamed, serviceOfNodes } from '../../state/registry/catalog/node-instances.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { formatTimestamp, toRecord } from '../../state/registry/catalog/views.ts';
import { failedNodeOf, failingCheckOf } from '../roster/failures.ts';
import type { Covers } from './subject.ts';
import { covering } from './subject.ts';
import type { Records } from './verdict/index.ts';
import { listOf, quoted } from './why/sentences.ts';

const maxNodeProblems = 10;

/** A refused agent keeps asking, so a conflict is over when no member has refused it for this long. */
const conflictMs = 120_000;

/** A list of the overview with the number of all its items. */
type Listed<Field extends 'node_problems' | 'drained_nodes'> = Pick<Overview, Field | `${Field}_total`>;

/** Returns the instance that stands for the node of an instance. */
export function nodeInstanceOf(catalog: ReadonlyCatalog, { registration }: Instance): Instance | undefined {
  const node = nodeNameOf(registration);
  return node === undefined ? undefined : anyNodeNamed(catalog, node);
}

/** The ids of the notable nodes, as they were at a revision of the service that stands for the nodes. */
const notableNodes = new WeakMap<ListedService, { readonly revision: number; readonly ids: ReadonlySet<string> }>();

/** Returns the nodes that are unhealthy, drain or have a refused service. It parses only the nodes that have changed. */
function* findingNotableNodes(catalog: ReadonlyCatalog): Sliced<readonly Instance[]> {
  const agents = serviceOfNodes(catalog);
  if (!agents) return [];
  const { revision } = agents;
  let known = notableNodes.get(agents);
  if (known?.revision !== revision) {
    const ids = new Set<string>();
    for (const row of agents.headers()) {
      if (slice.isOver()) yield;
      const { id } = row.registration;
      if (known && row.revision <= known.revision ? known.ids.has(id) : isNotable(instanceOf(row))) ids.add(id);
    }
    known = { revision, ids };
    notableNodes.set(agents, known);
  }
  return [...known.ids].flatMap((id) => agents.find(id) ?? []);
}

function isNotable({ status, maintenance, registration }: Instance): boolean {
  const isInTrouble = status === 'unhealthy' || maintenance?.draining || refusedServicesOf(registration).length > 0;
  return Boolean(isInTrouble) && nodeNameOf(registration) !== undefined;
}

/** Returns the overview's fields on nodes. They are absent while no node needs attention. */
export function worstNodeProblems(problems: readonly NodeProblem[]): Listed<'node_problems'> {
  const worst = new TopN<NodeProblem>(
    maxNodeProblems,
    (one, other) => one.services > other.services || (one.services === other.services && one.node < other.node),
  );
  for (const problem of problems) worst.take(problem);
  return worst.total > 0 ? { node_problems: worst.items, node_problems_total: worst.total } : {};
}

/** What is wrong with a node, and since when. */
type Trouble = Pick<NodeProblem, 'kind' | 'check' | 'claimed_from' | 'refusal'> & { readonly sinceMs: number };

export function* listingNodeProblems(records: Records): Sliced<readonly NodeProblem[]> {
  const { catalog, refusals, nowMs } = records;
  const agents = serviceOfNodes(catalog);
  if (!agents) return [];
  const losses = yield* countingLosses(catalog, covering(records.environment));
  const problems: NodeProblem[] = [];
  const add = (instance: Instance, { sinceMs, ...details }: Trouble, services = 0) => {
    const { name: node, address } = nodeOfRecord(toRecord(instance)) ?? {};
    // The other machine has the name once the first one has fallen silent.
    if (node === undefined || address === undefined || address === details.claimed_from) return;
    problems.push({ node, address, ...details, services, since: formatTimestamp(Math.min(sinceMs, nowMs)) });
  };
  const struck = [...losses].flatMap(([node, services]) => (services > 1 && anyNodeNamed(catalog, node)) || []);
  const examined = new Map([...(yield* findingNotableNodes(catalog)), ...struck].map((each) => [each.leaseId, each]));
  for (const [, instance] of [...examined].sort(([one], [other]) => one - other)) {
    if (slice.isOver()) yield;
    const services = losses.get(nodeNameOf(instance.registration) ?? '') ?? 0;
    const failure =
      services > 1 && isServing(instance)
        ? yield* findingTotalFailure(catalog, instance)
        : findOwnFailure(instance, records);
    if (failure) add(instance, failure, services);
    const refusal = findRefusal(instance);
    if (refusal) add(instance, refusal);
  }
  for (const { id, address, firstMs } of refusals?.rivalsSince(nowMs - conflictMs) ?? []) {
    if (slice.isOver()) yield;
    const instance = agents.find(id);
    if (instance && silentSince(instance) === undefined)
      add(instance, { kind: 'conflict', claimed_from: address, sinceMs: firstMs });
  }
  return problems;
}

/** Returns the silence of a node's agent, or else the failed check of the node. */
function findOwnFailure(node: Instance, { refusals, nowMs }: Records): Trouble | undefined {
  if (node.status !== 'unhealthy' || isInReboot(node, nowMs)) return undefined;
  const [sinceMs, check] = [silentSince(node), failingCheckOf(node)];
  if (sinceMs === undefined)
    return check && failedNodeOf(node) !== undefined
      ? { kind: 'check', check: check.id, sinceMs: check.sinceMs }
      : undefined;
  const refused = refusals?.of(node, sinceMs);
  const refusal = refused && !refused.error && `the members refused the token of heartbeats from ${refused.address}`;
  return { kind: 'heartbeats', sinceMs, ...(refusal && { refusal }) };
}

function findRefusal(node: Instance): Trouble | undefined {
  const refused = refusedServicesOf(node.registration);
  if (refused.length === 0 || silentSince(node) !== undefined) return undefined;
  const sinceMs = Math.min(...refused.map(({ since_ms }) => since_ms));
  return { kind: 'refused', refusal: refusalText(refused), sinceMs };
}

/** Returns a sentence on the nodes whose agents cannot register a service, if there are any. */
export function* describingRefusals(catalog: ReadonlyCatalog, service: string): Sliced<readonly string[]> {
  const [nodes, all]: [string[], RefusedService[]] = [[], []];
  for (const instance of yield* findingNotableNodes(catalog)) {
    if (slice.isOver()) yield;
    const refused = refusedServicesOf(instance.registration).find(({ name }) => name === service);
    if (!refused || silentSince(instance) !== undefined) continue;
    nodes.push(nodeNameOf(instance.registration) ?? instance.registration.id);
    all.push(refused);
  }
  return nodes.length > 0 ? [`On ${listOf(nodes)}, ${refusalText(all)}.`] : [];
}

/** Finds that all services of a node fail their checks. That is not the case if one of them drains or is new. */
function* findingTotalFailure(catalog: ReadonlyCatalog, { registration }: Instance): Sliced<Trouble | undefined> {
  if (isExternal(registration)) return undefined;
  let sinceMs = 0;
  for (const leaseId of [...catalog.checked.withConsulKey(keyOfNode(nodeNameOf(registration) ?? ''))]) {
    if (slice.isOver()) yield;
    const instance = catalog.byLease(leaseId);
    if (!instance || isNodeInstance(instance.registration) || isPreview(instance.registration.metadata.environment))
      continue;
    const check = failingCheckOf(instance);
    if (!check || check.sinceMs <= instance.registeredAtMs || instance.maintenance?.draining) return undefined;
    sinceMs = Math.max(sinceMs, check.sinceMs);
  }
  return sinceMs > 0 ? { kind: 'services', sinceMs } : undefined;
}

/** Returns whether the agent of a drained node fell silent so recently that the machine probably reboots. */
function isInReboot(instance: Instance, nowMs: number): boolean {
  const silentMs = instance.maintenance?.draining ? silentSince(instance) : undefined;
  return silentMs !== undefined && silentMs >= drainedMsOf(instance) && silentMs > nowMs - graceMs;
}

function drainedMsOf({ maintenance }: Instance): number {
  return maintenance?.drainedAtMs ?? 0;
}

/** Returns the overview's fields on drained nodes. A drain needs no attention, but a forgotten one must be seen. */
export function* findingDrainedNodes(catalog: ReadonlyCatalog, nowMs: number): Sliced<Listed<'drained_nodes'>> {
  const oldest = new TopN<Instance>(
    maxNodeProblems,
    (one, other) => (drainedMsOf(one) - drainedMsOf(other) || one.revision - other.revision) < 0,
  );
  for (const instance of yield* findingNotableNodes(catalog)) {
    if (slice.isOver()) yield;
    if (instance.maintenance?.draining) oldest.take(instance);
  }
  const drained_nodes = oldest.items.map((instance) => {
    const { reason, note, drainedAtMs } = instance.maintenance ?? {};
    const why = reason || note;
    const parts = [
      reason === undefined ? 'drained' : 'in maintenance',
      drainedAtMs ? phrase` since ${timeOf(drainedAtMs)}` : '',
      why ? ` with the reason ${quoted(why)}` : '',
      isInReboot(instance, nowMs) ? '; its agent is silent, as during a reboot' : '',
    ];
    return { node: nodeNameOf(instance.registration) ?? instance.registration.id, ...joinPhrases(parts, '') };
  });
  return oldest.total > 0 ? { drained_nodes, drained_nodes_total: oldest.total } : {};
}

/** Counts, for each node, the services that have a covered instance on it that is unhealthy. */
function* countingLosses(catalog: ReadonlyCatalog, covers: Covers): Sliced<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const service of [...catalog.unhealthy]) {
    const nodes = new Set<string>();
    for (const instance of standsForNodes(service.name) ? [] : service.headers()) {
      if (slice.isOver()) yield;
      const isLost = instance.status === 'unhealthy' && covers(instance.registration.metadata.environment);
      const node = isLost ? nodeNameOf(unpackRegistration(instance.registration)) : undefined;
      if (node !== undefined) nodes.add(node);
    }
    for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  }
  return counts;
}
