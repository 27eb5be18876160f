/** Recognises an outage that the node of an instance has caused, so that all its services get one explanation. */

import { shortLine } from '../../base/text/printable.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { nodeProblemText, silenceText } from '../../model/nodes/node-problems.ts';
import { isNodeInstance, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { Overview } from '../../model/overview.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { failedNodeOf, failingCheckOf } from '../../roster/failures.ts';
import { nodeInstanceOf } from '../nodes.ts';
import type { Budget } from './event-reader.ts';
import type { Sources } from './investigation.ts';
import { isServing, kindOfChange, type Loss } from './losses.ts';
import { forcedIn, quoted, sentence, timeOf } from './sentences.ts';

/** An agent writes each instance separately, so the changes of one node can be this far apart. */
const togetherMs = 30_000;

/** The most events that are read in each direction. */
const maxEvents = 10_000;

export interface NodeCause {
  readonly node: string;
  /** What happened to the node, as a clause that can follow "because". */
  readonly clause: string;
  /** The number of other services that lost an instance on the node in the same way. */
  readonly others: number;
}

/** Returns a clause on the node if an instance failed through its node. */
export function nodeClauseOf({ kind, instance }: Loss): string | undefined {
  const node = kind === 'heartbeats' || kind === 'check' ? failedNodeOf(instance) : undefined;
  if (node === undefined) return undefined;
  const check = failingCheckOf(instance);
  if (!check) return silenceText(node);
  return `the check ${shortLine(check.id, 200)} of the node ${node} failed${check.output ? ` with ${quoted(check.output)}` : ''}`;
}

/** Returns a clause on the node if a draining instance is on a node that is in maintenance now. */
export function maintenanceClauseOf(catalog: ReadonlyCatalog, instance: Instance): string | undefined {
  const own = nodeInstanceOf(catalog, instance);
  return own && drainsWith(instance, own) ? maintenanceOf(own) : undefined;
}

/** Returns whether an instance drains because its node does. The drain of a node gives all its instances one time. */
function drainsWith({ maintenance }: Instance, { maintenance: ofNode }: Instance): boolean {
  if (maintenance?.reason !== undefined) return ofNode?.reason !== undefined;
  return maintenance?.drainedAtMs !== undefined && maintenance.drainedAtMs === ofNode?.drainedAtMs;
}

function maintenanceOf({ registration, maintenance }: Instance): string {
  const text = maintenance?.reason ?? maintenance?.note;
  const what = maintenance?.reason === undefined ? 'was drained' : 'went into maintenance';
  return `the node ${nodeNameOf(registration)} ${what}${text ? ` with the reason ${quoted(text)}` : ''}`;
}

export async function findNodeCause(sources: Sources, loss: Loss, budget: Budget): Promise<NodeCause | undefined> {
  const { kind, instance, event } = loss;
  const node = nodeNameOf(instance.registration);
  const failure = nodeClauseOf(loss);
  if (node === undefined || (failure === undefined && kind !== 'drain')) return undefined;
  const isAlike = (other: RegistryEvent) =>
    nodeNameOf(other.instance.registration) === node &&
    isServing(other.previous) &&
    kindOfChange(other) === kind &&
    failingCheckOf(other.instance)?.id === failingCheckOf(instance)?.id;
  const alike = event ? await readAround(sources, event, isAlike, budget) : [];
  const own = alike.find(({ registration }) => isNodeInstance(registration));
  const clause = failure ?? (own && drainsWith(instance, own) ? `${maintenanceOf(own)}${forcedIn(event)}` : undefined);
  const services = new Set(alike.flatMap(({ registration: each }) => (isNodeInstance(each) ? [] : each.name)));
  services.delete(instance.registration.name);
  return clause === undefined ? undefined : { node, clause, others: services.size };
}

async function readAround(
  { reader }: Sources,
  { revision, atMs }: RegistryEvent,
  isWanted: (event: RegistryEvent) => boolean,
  budget: Budget,
): Promise<readonly Instance[]> {
  const found: Instance[] = [];
  for (const direction of [-1, 1] as const) {
    let read = 0;
    const limitMs = atMs + direction * togetherMs;
    for await (const { events } of reader.walk({ from: revision + direction, direction, limitMs, budget })) {
      for (const event of events) {
        if (Math.abs(event.atMs - atMs) <= togetherMs && isWanted(event)) found.push(event.instance);
      }
      read += events.length;
      if (read >= maxEvents) break;
    }
  }
  return found;
}

/** Answers a question about the service whose instances stand for the nodes. */
export function summaryOfNodes({ node_problems: problems = [] }: Pick<Overview, 'node_problems'>): string {
  return [
    'The instances of this service stand for the nodes, which "chora-manifest nodes" lists.',
    ...problems.map((each) =>
      sentence(
        `the node ${each.node} has needed attention since ${timeOf(Date.parse(each.since))}: ${nodeProblemText(each)}`,
      ),
    ),
    ...(problems.length === 0 ? ['No node needs attention now.'] : []),
  ].join(' ');
}
