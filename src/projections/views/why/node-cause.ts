/** Describes a loss that the node of an instance has caused, so that all its services get one explanation. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { joinPhrases, type Phrase, phrase, timeOf, toSentence, typed } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { NodeProblem } from '../../../shared/model/nodes/node-problems.ts';
import { nodeProblemText } from '../../../shared/model/nodes/node-problems.ts';
import type { Overview } from '../../../shared/model/overview.ts';
import { silenceText } from '../../../shared/replicated/causes/recorded-reasons.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { anyNodeNamed } from '../../../state/registry/catalog/node-instances.ts';
import { failedNodeOf, failingCheckOf } from '../../roster/failures.ts';
import { listingNodeProblems, nodeInstanceOf } from '../nodes.ts';
import type { Records } from '../verdict/index.ts';
import type { Loss } from './losses.ts';
import { forcedIn, quoted } from './sentences.ts';

/** Returns a clause on the node if an instance failed through its node. */
export function nodeClauseOf({ kind, instance }: Loss): string | undefined {
  const node = kind === 'heartbeats' || kind === 'check' ? failedNodeOf(instance) : undefined;
  if (node === undefined) return undefined;
  const check = failingCheckOf(instance);
  if (!check) return silenceText(node);
  return `the check ${shortLine(check.id, 200)} of the node ${node} failed${check.output ? ` with ${quoted(check.output)}` : ''}`;
}

/** Returns a clause on the node if a draining instance is on a node that is in maintenance now. */
export function maintenanceClauseOf(catalog: ReadonlyCatalog, { kind, instance, event }: Loss): string | undefined {
  const own = kind === 'drain' ? nodeInstanceOf(catalog, instance) : undefined;
  return own && drainsWith(instance, own) ? maintenanceOf(own) + forcedIn(event) : undefined;
}

/** Returns a clause on the node if it is drained, although this instance on it is not. */
export function ownDrainOfNode(catalog: ReadonlyCatalog, instance: Instance): string | undefined {
  const own = instance.maintenance?.draining ? undefined : nodeInstanceOf(catalog, instance);
  return own?.maintenance?.draining ? maintenanceOf(own) : undefined;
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

/** Answers a question about the service whose instances stand for the nodes. */
export function summaryOfNodes({ node_problems: problems = [] }: Pick<Overview, 'node_problems'>): Phrase {
  return joinPhrases([
    phrase`The instances of this service stand for the nodes, which ${typed('command', 'chora-manifest nodes')} lists.`,
    ...problems.map(describeProblem),
    problems.length === 0 && 'No node needs attention now.',
  ]);
}

/** Answers a question about a name that no listed service has. It returns `undefined` unless only a node has that name. */
export function* explainingNode(records: Records, name: string): Sliced<Phrase | undefined> {
  const { catalog, rosters } = records;
  const isService = rosters.of(name).length > 0 || catalog.dependents.countOf(name) > 0;
  const own = isService ? undefined : anyNodeNamed(catalog, name);
  if (!own) return undefined;
  const problems = (yield* listingNodeProblems(records)).filter(({ node }) => node === nodeNameOf(own.registration));
  return joinPhrases([
    phrase`${name} is a node, and not a service.`,
    ...problems.map(describeProblem),
    problems.length === 0 && 'The node needs no attention now.',
    own.maintenance?.draining && toSentence(maintenanceOf(own)),
    phrase`Run ${typed('command', 'chora-manifest nodes')} to see its state, or ask why for one of its services.`,
  ]);
}

function describeProblem(problem: NodeProblem): Phrase {
  const since = timeOf(Date.parse(problem.since));
  return phrase`The node ${problem.node} has needed attention since ${since}: ${nodeProblemText(problem)}.`;
}
