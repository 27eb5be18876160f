import type { Sliced } from '../../shared/base/slices.ts';
import { slice } from '../../shared/base/slices.ts';
import type { DependencyGraph, MissingService, Relations, ServiceNode } from '../../shared/model/dependencies.ts';
import { maxMissing } from '../../shared/model/dependencies.ts';
import type { GraphMaker } from '../../shared/model/dependency-graph.ts';
import type { Verdict } from '../../shared/model/verdict.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { findingDependentsAmong } from './dependents.ts';
import { listingPreviews } from './previews.ts';
import { covering, environmentOfVerdict, listedAmong, nodeAmong, selectVerdict } from './subject.ts';
import { findEarlierRows, nodeWithout } from './verdict/counted-once.ts';
import { type Records, Verdicts } from './verdict/index.ts';

/**
 * Builds the dependency graph, after the catalog has finished its pending sorting. With `records.environment`, the graph has
 * the services as the callers in that environment find them.
 * @param around limits the graph to what is needed to find the relations of one service
 */
export function* makingGraph(
  records: Records,
  now: Position,
  maker: GraphMaker,
  around?: Relations,
): Sliced<{ readonly value: DependencyGraph; readonly revision: number }> {
  const { catalog, environment } = records;
  yield* catalog.tidying();
  const { revision } = now;
  const finder = new NodeFinder(records);
  const names = around && (yield* finder.findingNamesAround(around));
  // All nodes are taken in one step, so that the counts and the edges of all environments show one revision.
  const listed = names?.flatMap((name) => catalog.service(name)?.node() ?? []) ?? catalog.nodes();
  const nodes: ServiceNode[] = [];
  for (const each of listed) {
    if (slice.isOver()) yield;
    const node = yield* finder.findingNode(each);
    if (node) nodes.push(node);
  }
  const graph = yield* maker.making(nodes);
  const missing: MissingService[] = [];
  const wanted = names && new Set(names);
  for (const each of graph.missing) {
    if (slice.isOver()) yield;
    if (wanted?.has(each.name) ?? true) missing.push({ ...each, verdict: yield* finder.judgingMissing(each.name) });
  }
  return { revision, value: { ...graph, missing, ...(!environment && (yield* listingPreviews(records, wanted))) } };
}

class NodeFinder {
  readonly #records: Records;
  readonly #verdicts: Verdicts;

  constructor(records: Records) {
    this.#records = records;
    this.#verdicts = new Verdicts(records);
  }

  /** Returns `undefined` if the callers in the environment find no listed instance of the service. */
  *findingNode(node: ServiceNode): Sliced<ServiceNode | undefined> {
    const { catalog, environment } = this.#records;
    const whole = yield* this.#verdicts.judging(node.name);
    if (!environment)
      return {
        ...nodeWithout(
          node,
          findEarlierRows(catalog.service(node.name), () => true),
        ),
        verdict: whole,
      };
    const verdict = selectVerdict(whole, environment);
    const covers = covering(verdict.state === 'stopped' ? environment : environmentOfVerdict(verdict));
    const listed = listedAmong(catalog.service(node.name), covers);
    return listed && { ...nodeWithout(nodeAmong(listed, covers), findEarlierRows(listed, covers)), verdict };
  }

  *judgingMissing(name: string): Sliced<Verdict> {
    const { environment } = this.#records;
    const whole = yield* this.#verdicts.judging(name);
    const verdict = environment ? selectVerdict(whole, environment) : whole;
    // What only a preview lacks raises no alarm, so no verdict calls the service missing by itself.
    return environment && verdict.state === 'stopped' ? { ...verdict, state: 'missing', environment } : verdict;
  }

  /** Returns the sorted names of a service and its relations. */
  *findingNamesAround({ service, direction, transitive }: Relations): Sliced<string[]> {
    const { catalog } = this.#records;
    const names = new Set([service]);
    let missing = 0;
    for (const name of transitive ? names : [service]) {
      const next =
        direction === 'dependents'
          ? yield* findingDependentsAmong(catalog, name, () => true)
          : (catalog.service(name)?.node().dependencies ?? []);
      for (const each of next) if (!names.has(each) && (catalog.has(each) || missing++ < maxMissing)) names.add(each);
      if (slice.isOver(1 + next.length)) yield;
    }
    return [...names].sort();
  }
}
