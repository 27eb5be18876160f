/** Asks each reporter for its words on a service, through the code that it uses for a real registry. */

import { Registry } from '@prometheus-io/client';
import { expect } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { drainWarningOf } from '../../../../src/cli/commands/instances/drain.ts';
import { renderServices } from '../../../../src/cli/commands/instances/services.ts';
import { renderTree } from '../../../../src/cli/terminal/graph-views.ts';
import { makingGraph } from '../../../../src/projections/views/graph.ts';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { addingVerdicts } from '../../../../src/projections/views/verdict/index.ts';
import { findingServiceStates } from '../../../../src/projections/views/verdict/service-states.ts';
import { explain } from '../../../../src/projections/views/why/index.ts';
import type { McpReader } from '../../../../src/server/api/mcp/reader.ts';
import { tools } from '../../../../src/server/api/mcp/tools.ts';
import { addVerdictGauges } from '../../../../src/server/api/metrics/verdict-gauges.ts';
import { operations } from '../../../../src/server/api/operations.ts';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import type { Explanation } from '../../../../src/shared/model/causes/explanation.ts';
import { related } from '../../../../src/shared/model/dependencies.ts';
import { GraphMaker } from '../../../../src/shared/model/dependency-graph.ts';
import type { RegistryService } from '../../../../src/shared/model/service.ts';
import { troubleClauses } from '../../../../src/shared/model/trouble.ts';
import {
  placedVerdictText,
  type Verdict,
  verdictIn,
  verdictsOf,
  verdictText,
} from '../../../../src/shared/model/verdict.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { withMissing } from '../../../../src/ui/graph/missing-services.ts';
import { servicesOf } from '../../../../src/ui/graph/shown-graph.ts';
import { shownVerdict, verdictOfService } from '../../../../src/ui/parts/shown-verdict.ts';
import type { World } from './world.ts';

type Carries<T> = T extends readonly (infer Item)[]
  ? Carries<Item>
  : T extends object
    ? 'verdict' extends keyof T
      ? string extends keyof T
        ? never
        : true
      : {
          [K in keyof T]-?: T[K] extends readonly (infer Item)[]
            ? 'verdict' extends keyof Item
              ? true
              : never
            : never;
        }[keyof T]
    : never;

/** The reads of the registry whose result has a verdict. A new one does not compile until it is in `reporters`. */
type Read = {
  [K in keyof RegistryService]-?: RegistryService[K] extends (
    ...args: never[]
  ) => Promise<{ readonly value: infer Value }>
    ? true extends Carries<Value>
      ? K
      : never
    : never;
}[keyof RegistryService];

const scheduler = new Scheduler(systemClock);

export function whyOf(world: World, service: string, environment?: string, at?: string): Promise<Explanation> {
  return explain(
    world.state,
    world.history,
    scheduler,
    {},
    { service, environment, at },
    world.refusals,
    world.records.calls,
  );
}

/** Reads once what several reporters share. */
export function readsOf(world: World) {
  const { records, state } = world;
  const catalog = (environment?: string) =>
    inOneGo(addingVerdicts(records, inOneGo(state.catalog.summaries({ environment }, 100)).services, environment));
  const recordsIn = (environment?: string) => ({ ...records, environment: environment as Environment | undefined });
  const overviewIn = (environment?: string) =>
    inOneGo(makingOverview(records.catalog, state.position, records.history, recordsIn(environment))).value;
  const graphIn = (environment?: string) =>
    inOneGo(makingGraph(recordsIn(environment), state.position, new GraphMaker())).value;
  return { world, catalog, overview: overviewIn(), graph: graphIn(), overviewIn, graphIn };
}

interface Question extends ReturnType<typeof readsOf> {
  readonly service: string;
  readonly environment: string | undefined;
  /** The verdict of the one function, with which the reporter must agree. */
  readonly verdict: Verdict;
}

/** What the reporter shows, and what it must show. `null` means that the reporter has no place for this question. */
type Answer = readonly [shown: unknown, expected: unknown] | null;

const nodeOf = ({ graph, service }: Question) =>
  [...graph.services, ...graph.missing].find(({ name }) => name === service);
const isListed = ({ world, service, environment }: Pick<Question, 'world' | 'service' | 'environment'>) =>
  world.state.catalog.service(service)?.meets({ environment }) === true;

const stateInMetrics = ({ state, region }: Verdict) => (state !== 'presumed' ? state : region ? 'remote' : 'up');

/** Returns the second column of a service's row, without the evidence after the verdict. */
function cellOf(table: string, service: string): string | undefined {
  const rows = table.split('\n').map((line) => line.split(/ {2,}|; /));
  return rows.find(([name]) => name === service)?.[1];
}

export async function callTool(question: ReturnType<typeof readsOf>, name: string, input: Record<string, unknown>) {
  const results = new Map<unknown, () => unknown>([
    [operations.overview, () => question.overview],
    [operations.dependencies, () => question.graph],
    [operations.catalog, () => ({ services: question.catalog(), next: null })],
    [operations.list, () => ({ instances: [], next: null })],
    [operations.history, () => ({ changes: [], next: null })],
  ]);
  const reader = { run: async (operation: unknown) => ({ value: results.get(operation)?.() }) } as unknown as McpReader;
  return Object(await tools.find(({ definition }) => definition.name === name)?.call(reader, input));
}

export const reporters: Record<Read, (question: Question) => Answer | Promise<Answer>> &
  Record<string, (question: Question) => Answer | Promise<Answer>> = {
  catalog: (question) =>
    isListed(question)
      ? [
          question.catalog(question.environment).find(({ name }) => name === question.service)?.verdict,
          question.verdict,
        ]
      : null,
  overview({ overview, service, environment, verdict }) {
    const found = overview.problems.find((each) => each.service === service)?.verdict;
    const shown = found && verdictIn(found, environment);
    return [shown?.needs_attention ? shown : null, verdict.needs_attention ? verdict : null];
  },
  dependencies(question) {
    const shown = nodeOf(question)?.verdict;
    return nodeOf(question) ? [shown && verdictIn(shown, question.environment), question.verdict] : null;
  },
  async why({ world, service, environment, verdict }) {
    const explanation = await whyOf(world, service, environment);
    const [sentence] = explanation.summary.split('. ');
    return [
      [explanation.verdict, sentence],
      [verdict, expect.stringContaining(` ${verdictText(verdict)}`)],
    ];
  },
  'the dependencies of a service': ({ graph, service, environment, verdict }) =>
    service === 'db' && !environment ? [related(graph, 'web', 'dependencies', false)[0]?.verdict, verdict] : null,
  'the command status': ({ overviewIn, service, environment, verdict }) => [
    cellOf(renderOverview(overviewIn(environment), false), service),
    verdict.needs_attention ? placedVerdictText(verdict, environment) : undefined,
  ],
  'the command services': (question) =>
    isListed(question)
      ? [
          cellOf(renderServices(question.catalog(question.environment), false, false), question.service),
          verdictText(question.verdict),
        ]
      : null,
  'the command graph'(question) {
    const { graphIn, service, environment, verdict } = question;
    if (!nodeOf(question) || verdict.state === 'stopped' || (environment && !isListed(question))) return null;
    const [line] = renderTree(graphIn(environment), service, 'dependencies', false).split('\n');
    return [line, `${service} ${verdictText(verdict)}`];
  },
  'the warning of drain'({ overview, service, environment, verdict }) {
    const found = overview.problems.find((each) => each.service === service)?.verdict;
    if (!environment) return null;
    return [Boolean(found && drainWarningOf(service, found, environment)), verdict.state === 'draining'];
  },
  'the headline of a service and the list in the web UI'({ catalog, overview, service, environment, verdict }) {
    const summary = catalog(environment).find(({ name }) => name === service);
    const problem = overview.problems.find((each) => each.service === service);
    const shown = summary ? verdictOfService(summary, problem) : problem?.verdict;
    return shown ? [shownVerdict(verdictIn(shown, environment)).text, verdictText(verdict)] : null;
  },
  'the headline of the overview in the web UI'({ overview, service, environment, verdict }) {
    if (environment) return null;
    const clause = troubleClauses(overview).find((each) => each.problem?.service === service);
    return clause ? [clause.text, expect.stringContaining(` is ${verdictText(verdict)}`)] : null;
  },
  'the graph in the web UI'({ graph, overview: { problems }, service, environment, verdict }) {
    const shown = servicesOf(withMissing(graph, problems), problems).get(service);
    if (environment || !shown) return null;
    // The state ends with the counts, which stand alone if the service is up.
    return [shown.state.replace(/(^|, )\d+ of \d+ serving$/, '') || 'up', verdictText(verdict)];
  },
  async 'the metrics'({ overview, service, environment, verdict }) {
    if (environment) return null;
    const registry = new Registry();
    addVerdictGauges(registry, async () => overview);
    const [metric] = await registry.getMetricsAsJSON();
    const own = metric?.values.filter(({ labels }) => labels.service === service) ?? [];
    const expected = verdictsOf(verdict).filter(({ needs_attention }) => needs_attention);
    return [
      own.map(({ labels }) => [labels.environment, labels.state]),
      expected.map((each) => [each.environment, each.state]),
    ];
  },
  'the metrics of services'({ world, service, environment, verdict }) {
    if (environment) return null;
    const own = inOneGo(findingServiceStates(world.records)).services.filter((each) => each.service === service);
    const hasSeries = (each: Verdict) =>
      each.state !== 'stopped' ||
      each.vanished ||
      isListed({ world, service, environment: each.environment ?? 'production' });
    return [
      own.map(({ environment, state, instances }) => [environment, state, instances.serving, instances.failed]),
      verdictsOf(verdict)
        .filter(hasSeries)
        .map((each) => [each.environment ?? 'production', stateInMetrics(each), each.serving, each.failed]),
    ];
  },
  async 'the tool what_breaks'(question) {
    if (question.environment || !nodeOf(question)) return null;
    const { status, verdict = status } = await callTool(question, 'what_breaks', { service: question.service });
    return [verdict, verdictText(question.verdict)];
  },
  async 'the tool list_services'(question) {
    if (question.environment || !(isListed(question) || question.verdict.needs_attention)) return null;
    const { services } = await callTool(question, 'list_services', {});
    const { status, verdict = status } = services.find((row: { service: string }) => row.service === question.service);
    return [verdict, verdictText(question.verdict)];
  },
};
