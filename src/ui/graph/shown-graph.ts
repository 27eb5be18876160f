import { type DependencyGraph, type RelatedService, related } from '../../shared/model/dependencies.ts';
import type { Problem } from '../../shared/model/overview.ts';
import { type FailingCalls, failingCallsOf } from '../../shared/model/verdict.ts';
import type { IconName } from '../parts/icon-shapes.ts';
import {
  failingCount,
  isFromElsewhere,
  isOutage,
  shareText,
  shownVerdict,
  usualCount,
  verdictOfService,
} from '../parts/shown-verdict.ts';
import type { Drawing } from './drawing.ts';

export interface GraphService {
  readonly icon: IconName;
  /** The state of the service as text, such as `partly down, 3 of 4 serving`. */
  readonly state: string;
  /** This is true if the service has no instance in this region. */
  readonly isAbsent: boolean;
  /** This is true if the callers in the chosen environment get this service from another one. */
  readonly isBorrowed: boolean;
  /** This is true if the verdict is an outage. */
  readonly isDown: boolean;
  /** What callers report. The diagram marks the lines on which calls fail. */
  readonly calls: readonly FailingCalls[];
  /** The step of the start-up order in which the service starts. The first step is 1. */
  readonly step: number;
}

/** Maps the name of each service to the icon, state and start-up step that the graph shows for it. */
export function servicesOf(
  { services, startup_order }: DependencyGraph,
  problems: readonly Problem[],
  environment?: string,
): ReadonlyMap<string, GraphService> {
  const problemOf = new Map(problems.map((problem) => [problem.service, problem]));
  const steps = new Map(startup_order.flatMap((names, i) => names.map((name) => [name, i + 1] as const)));
  return new Map(
    services.map((service) => {
      const { name, instances } = service;
      const problem = problemOf.get(name);
      const verdict = verdictOfService(service, problem);
      const { icon, text } = shownVerdict(verdict);
      // The count of serving instances would hide that they fail their callers.
      const counts =
        instances > 0 &&
        !isFromElsewhere(verdict, environment) &&
        failingCount(service) === 0 &&
        shareText(service, usualCount(service));
      const isPlain = verdict.state === 'up' && !verdict.not_checked && !verdict.presumed;
      const state = isPlain && counts ? counts : [text, counts].filter(Boolean).join(', ');
      const isDown = problem !== undefined && isOutage(problem);
      return [
        name,
        {
          icon,
          state,
          isAbsent: instances === 0,
          isBorrowed: isFromElsewhere(verdict, environment),
          isDown,
          calls: failingCallsOf(verdict),
          step: steps.get(name) ?? 1,
        },
      ];
    }),
  );
}

/** Groups the services that have no instance in this region by the words of their verdict, such as `missing`. */
export function absentByVerdict(services: ReadonlyMap<string, GraphService>): ReadonlyMap<string, readonly string[]> {
  const groups = new Map<string, string[]>();
  for (const [name, { isAbsent, isDown, state }] of services) {
    // The headline itself names the outages.
    if (!isAbsent || isDown) continue;
    const names = groups.get(state) ?? [];
    names.push(name);
    groups.set(state, names);
  }
  return groups;
}

/** Describes what would break if the service `name` lost all its instances. */
export interface OutageImpact {
  readonly name: string;
  /** The services that depend on this service, directly or indirectly. */
  readonly dependents: readonly RelatedService[];
  /** The services that this service depends on, directly or indirectly. */
  readonly dependencies: readonly RelatedService[];
  /** `affected` has the names of the `dependents`, and `needed` has the names of the `dependencies`. */
  readonly affected: ReadonlySet<string>;
  readonly needed: ReadonlySet<string>;
}

export function outageOf(graph: DependencyGraph, name: string): OutageImpact {
  const dependents = related(graph, name, 'dependents', true);
  const dependencies = related(graph, name, 'dependencies', true);
  const namesOf = (services: readonly RelatedService[]) => new Set(services.map((each) => each.name));
  return { name, dependents, dependencies, affected: namesOf(dependents), needed: namesOf(dependencies) };
}

/** Returns the names of the services that others depend on, sorted by their number of dependents, the highest first. */
export function mostNeeded({ edges }: DependencyGraph): readonly string[] {
  const dependents = new Map<string, number>();
  for (const { from, to } of edges) if (from !== to) dependents.set(to, (dependents.get(to) ?? 0) + 1);
  return [...dependents].sort(([, one], [, other]) => other - one).map(([name]) => name);
}

/** The page draws no diagram of more services than this, because nobody could read it. */
const maxDrawn = 1_000;

/** Puts the shown services into one column for each start-up step. @returns `null` if there are too many services */
export function drawingOf(graph: DependencyGraph, isShown: (name: string) => boolean): Drawing | null {
  const columns = graph.startup_order.map((names, i) => ({ step: i + 1, names: names.filter(isShown) }));
  if (columns.reduce((sum, { names }) => sum + names.length, 0) > maxDrawn) return null;
  const edges = graph.edges.filter(({ from, to }) => from !== to && isShown(from) && isShown(to));
  return {
    columns: columns.filter(({ names }) => names.length > 0),
    lines: edges.map(({ from, to }) => ({ from: to, to: from })),
  };
}
