/** Finds the facts about the machines of a service: the problems of its nodes, and the silences that it is part of. */

import { append } from '../../../shared/base/groups.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { phrase, toSentence } from '../../../shared/base/text/phrases.ts';
import { lastingSilenceIn } from '../../../shared/model/causes/disturbances.ts';
import { isPartOfSilence, type NodeProblem, nodeProblemText } from '../../../shared/model/nodes/node-problems.ts';
import type { Silence } from '../../../shared/model/overview.ts';
import { nodeOfSite } from '../../../shared/replicated/drains/addresses.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { describingRefusals, listingNodeProblems } from '../nodes.ts';
import { findingSilences } from '../silences.ts';
import type { Records } from '../verdict/index.ts';
import { noticeMs } from '../why/investigation.ts';
import { isFailureKind, type Loss } from '../why/losses.ts';
import { ownDrainOfNode } from '../why/node-cause.ts';
import { fellInMassSilence } from '../why/shared-silence.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';
import { currentLossesIn } from './scene.ts';

/** Reads all nodes and all silent instances at most once. */
export class Hosts {
  readonly #records: Records;
  #problems: readonly NodeProblem[] | undefined;
  #silences: readonly Silence[] | undefined;

  constructor(records: Records) {
    this.#records = records;
  }

  *listingNodeProblems(): Sliced<readonly NodeProblem[]> {
    this.#problems ??= yield* listingNodeProblems(this.#records);
    return this.#problems;
  }

  *listingSilences(): Sliced<readonly Silence[]> {
    this.#silences ??= yield* findingSilences(this.#records);
    return this.#silences;
  }

  /** Returns the facts about the instances together with those about their machines. */
  *finding(scene: Scene, ofInstances: readonly FoundFact[]): Sliced<FoundFact[]> {
    const { catalog, service: subject, clusterEvents = [] } = scene;
    const lost = currentLossesIn(ofInstances);
    const lasting = lastingSilenceIn(clusterEvents);
    const isInMass = lost.some((loss) => fellInMassSilence(loss, clusterEvents));
    const mass = isInMass ? lasting : undefined;
    const all = mass || lost.some(({ kind }) => kind === 'heartbeats') ? yield* this.listingSilences() : [];
    const silences = all.filter(({ services, since }) => services.includes(subject) || since === mass?.at);
    const problems = yield* this.#findingProblems(scene, lost);
    const refusals = yield* describingRefusals(catalog, subject);
    const isStated = (losses: readonly Loss[], problem: NodeProblem): boolean =>
      isPartOfSilence(problem, silences) ||
      (problem.kind === 'refused' && refusals.length > 0) ||
      ((problem.kind === 'heartbeats' || problem.kind === 'check') &&
        ofInstances.some((fact) => fact.kind === 'node' && losses.some((loss) => fact.losses?.includes(loss))));
    return [
      ...ofInstances.map((fact) => (fact.kind === 'node' && silences.length === 0 ? withEffect(fact, problems) : fact)),
      ...[...problems]
        .flatMap(([problem, losses]) => (isStated(losses, problem) ? [] : factOf(problem, losses)))
        .slice(0, maxReasons),
      ...(yield* findingDrainedNodes(scene, lost)),
      ...refusals.map((text): FoundFact => ({ kind: 'node', subject, text })),
      ...silences.map(({ text, since }): FoundFact => ({ kind: 'silence', subject, atMs: Date.parse(since), text })),
    ];
  }

  /** Returns the problems of the service's nodes, each with the failures of the service on that node. */
  *#findingProblems(scene: Scene, lost: readonly Loss[]): Sliced<Map<NodeProblem, readonly Loss[]>> {
    const [problems, found] = [yield* this.listingNodeProblems(), new Map<NodeProblem, readonly Loss[]>()];
    if (problems.length === 0) return found;
    const byPlace = yield* findingOwnNodes(scene);
    for (const loss of lost.filter(({ kind }) => isFailureKind(kind))) {
      if (slice.isOver()) yield;
      const { registration } = loss.instance;
      const place = nodeNameOf(registration) ?? `at ${endpointsOf(registration.interfaces)[0]?.host}`;
      append(byPlace, place, loss);
    }
    for (const problem of problems) {
      if (slice.isOver()) yield;
      // An instance that registers itself belongs to a node only through its address, and only if both failed together.
      const beside = byPlace
        .get(`at ${problem.address}`)
        ?.filter(({ event }) => Math.abs((event?.atMs ?? 0) - Date.parse(problem.since)) <= noticeMs);
      const own = byPlace.get(problem.node);
      if (own || beside?.length) found.set(problem, [...(own ?? []), ...(beside ?? [])]);
    }
    return found;
  }
}

/** Returns an empty list of losses for each node on which the service runs or has failed. */
function* findingOwnNodes({ listed, covers, roster }: Scene): Sliced<Map<string | undefined, Loss[]>> {
  const byNode = new Map<string | undefined, Loss[]>();
  for (const { registration } of listed?.headers() ?? []) {
    if (slice.isOver()) yield;
    if (covers(registration.metadata.environment)) byNode.set(nodeNameOf(unpackRegistration(registration)), []);
  }
  // The roster also knows the failures whose events this member lacks.
  for (const { kind, of } of roster?.vacancies.all() ?? []) {
    if (slice.isOver()) yield;
    if (kind === 'failure' && covers(of.environment)) byNode.set(nodeOfSite(of.site), []);
  }
  return byNode;
}

/** Returns a fact for each drained node on which an instance has failed that is not drained itself. */
function* findingDrainedNodes({ catalog }: Scene, lost: readonly Loss[]): Sliced<FoundFact[]> {
  const facts = new Map<string, FoundFact>();
  for (const { kind, instance } of lost) {
    if (slice.isOver()) yield;
    const clause = isFailureKind(kind) && ownDrainOfNode(catalog, instance);
    const subject = nodeNameOf(instance.registration) ?? '';
    if (clause && facts.size < maxReasons) facts.set(subject, { kind: 'node', subject, ...toSentence(clause) });
  }
  return [...facts.values()];
}

function factOf(problem: NodeProblem, losses: readonly Loss[]): FoundFact {
  const { node, address, kind, since } = problem;
  const text = `On the node ${node} at ${address}, ${nodeProblemText(problem)}.`;
  const hasFailed = kind === 'heartbeats' || kind === 'check';
  return { kind: 'node', subject: node, atMs: Date.parse(since), text, losses: hasFailed ? losses : [] };
}

function withEffect(fact: FoundFact, problems: ReadonlyMap<NodeProblem, unknown>): FoundFact {
  const { services = 0, node } = [...problems.keys()].find((each) => each.node === fact.subject) ?? {};
  const effect = ` ${counted(services - 1, 'other service')} lost an instance on ${node} too.`;
  return services > 1 ? { ...fact, ...phrase`${fact}${effect}` } : fact;
}
