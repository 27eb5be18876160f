import type { Tool } from '@modelcontextprotocol/server';
import { z } from 'zod';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { unixMsOf } from '../../../shared/base/text/unix-time.ts';
import { secondsOf } from '../../../shared/consul/go-duration.ts';
import { unlessBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import type { Relations } from '../../../shared/model/dependencies.ts';
import { type DependencyGraph, findingRelated } from '../../../shared/model/dependencies.ts';
import { omittingPreviews } from '../../../shared/model/preview-graph.ts';
import { defaultCapabilityLimit } from '../../../shared/model/queries/queries.ts';
import { querySchemas } from '../../../shared/model/queries/query-schemas.ts';
import { presumedOf, serves, servingOf, verdictsOf } from '../../../shared/model/verdict.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { regionsPhraseOf } from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { belongingTo } from '../../../shared/replicated/queries/tags.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import { parseWith } from '../../../shared/replicated/validation/validation.ts';
import { operations } from '../operations.ts';
import { downMatches } from './down-matches.ts';
import {
  environmentPhraseOf,
  notRegistered,
  ownersOf,
  refusalOfSearch,
  summariesOf,
  unlessUnavailable,
} from './lookups.ts';
import { changeOf, clusterEventOf, explanationOf } from './past.ts';
import { readProblems } from './problems.ts';
import type { McpReader } from './reader.ts';
import { copyAgeOf, otherRegions, unsearchedRegions } from './regions.ts';
import { countsOf, cutName, listOf, matchOf, maxItems, serviceOf, type ToolOutput, type ToolQuery } from './results.ts';
import { listedStatuses, listServices, servicesPerPage } from './service-list.ts';
import { nameVerdict, verdictBeside } from './verdicts.ts';
import { waitFor } from './waiting.ts';

export interface AgentTool {
  readonly definition: Tool;
  /** @throws RegistryError that says what to try next */
  call(reader: McpReader, input: Readonly<Record<string, unknown>>): Promise<ToolOutput>;
}

/** MCP clients give up on a call after a minute, so `wait_for` returns earlier. */
const maxWaitSeconds = 50;

const usualInterfaces = ['MCP', 'REST', 'gRPC', 'CLI'];

const service = serviceName.describe('Exact name of the service');
const version = querySchemas.version.optional().describe('Version or range, such as ^2.1');
const environment = querySchemas.environment.optional();
const datacenter = querySchemas.datacenter.optional().describe('Name of another region, nearest, or all');
const ageOrTime = z
  .string()
  .optional()
  .describe('An age such as 15m, 2h or 7d, or a time such as 2026-01-01T12:00:00Z');

function tool<Shape extends z.ZodRawShape>(
  name: string,
  description: string,
  shape: Shape,
  run: (reader: McpReader, input: z.output<z.ZodObject<Shape>>) => Promise<ToolOutput>,
): AgentTool {
  const schema = z.strictObject(shape);
  const { $schema: _, ...inputSchema } = z.toJSONSchema(schema, { io: 'input' });
  const annotations = { readOnlyHint: true, openWorldHint: false };
  return {
    definition: { name, description, inputSchema: inputSchema as Tool['inputSchema'], annotations },
    async call(reader, input) {
      // Models often pass `null` or an empty string for optional arguments that they do not need.
      const given = Object.entries(input).filter(([, value]) => value !== null && value !== '');
      const [unknown] = given.find(([key]) => !Object.hasOwn(shape, key)) ?? [];
      if (unknown === undefined) return run(reader, parseWith(schema, Object.fromEntries(given), 'invalid_parameter'));
      const known = Object.keys(shape).join(', ') || 'no arguments';
      throw new RegistryError('invalid_parameter', `Unknown argument ${unknown.slice(0, 100)}. Use ${known}.`);
    },
  };
}

/** The other tools consist of reports, which a limited reader may not read. */
export const toolsOfLimitedReaders: readonly string[] = [
  'find_capability',
  'list_services',
  'get_service',
  'list_changes',
  'wait_for',
];

export const tools: readonly AgentTool[] = [
  tool(
    'find_capability',
    'Finds running services that can do a task, best first, with their addresses and most fitting tools, and names fitting services that are down. Start here if you do not know the name of a service. It matches words and topics, so if no result fits, choose from list_services.',
    {
      task: querySchemas.task.describe(
        'The kind of task in general terms, with synonyms and without names or values, such as "refund a card payment, billing"',
      ),
      interface: querySchemas.interface.optional().describe('MCP, REST, gRPC or CLI'),
      version,
      environment,
    },
    async (reader, input) => {
      const usual = usualInterfaces.find((type) => type.toLowerCase() === input.interface?.toLowerCase());
      const query = { ...input, interface: usual ?? input.interface, limit: defaultCapabilityLimit };
      const { value } = await reader.run(operations.capabilities, query);
      const down = (await unlessUnavailable(downMatches(reader, query, value))) ?? [];
      const refusal = value.length === 0 && (await unlessUnavailable(refusalOfSearch(reader, query)));
      const hints = [
        value.length === 0 &&
          'No running service matches. Choose from list_services, try fewer filters, or see list_changes for failures.',
        refusal,
        down.length > 0 &&
          'The services in down also fit the task, but have no instance that is up. Call why for the cause.',
      ].filter(Boolean);
      return {
        services: value.map((record) => matchOf(record, query.task)),
        ...(down.length > 0 && { down }),
        ...(hints.length > 0 && { hint: hints.join(' ') }),
        ...(await unsearchedRegions(reader)),
      };
    },
  ),

  tool(
    'list_services',
    `Lists the services with their status and a short description, ${servicesPerPage} at a time. Services with a problem come first. Use it to see what exists or what a team owns, or to choose a service yourself.`,
    {
      status: z
        .enum(listedStatuses, { error: `must be one of ${listedStatuses.join(', ')}` })
        .optional()
        .describe('down selects all services with no instance that is up'),
      owner: querySchemas.q.optional().describe('Exact name of a team or person'),
      environment,
      datacenter: datacenter.describe('Name of another region'),
      cursor: querySchemas.cursor.optional().describe('For the next page: next_cursor of the previous result'),
    },
    listServices,
  ),

  tool(
    'get_service',
    'Returns the instances of one service with their status, region and addresses, healthy ones first. Also returns its owner, its tools, its counts by version, and the status of its dependencies.',
    {
      service,
      environment,
      datacenter,
      include_environment: querySchemas.include_environment.optional().describe('Such as staging-qa, or * for all'),
      tool_search: querySchemas.task.optional().describe('Returns only the tools that fit these words, best first'),
      skip_tools: z
        .int('must be a whole number')
        .min(0, 'must be at least 0')
        .optional()
        .describe('For the next page of tools'),
    },
    (reader, { service: name, ...query }) => readService(reader, name, query),
  ),

  tool(
    'why',
    'Explains the current or latest outage of a service from the history: when it began, its recorded cause, what changed shortly before and who changed it, and which services were affected. Also says which instance leads, and why.',
    { service, at: ageOrTime, environment },
    async (reader, { at, ...query }) => {
      const { value } = await reader.run(operations.why, { ...query, at: at && parseTime('at', at) });
      return explanationOf(value);
    },
  ),

  tool(
    'what_breaks',
    'Lists the services that depend on a service, directly or through others, with their owners. They may fail if it stops.',
    { service, environment },
    async (reader, { service: name, environment }) => {
      const graph = await readGraphWith(
        reader,
        name,
        'dependents',
        environment ?? (await findMainEnvironment(reader, name)),
      );
      const found = await processScheduler.inSlices(findingRelated(graph, name, 'dependents', true), reader);
      const own = graph.services.find((each) => each.name === name);
      if (!own && found.length === 0) throw await notRegistered(reader, name);
      const directFirst = found.toSorted((one, other) => Number(other.direct) - Number(one.direct));
      const owners = await ownersOf(reader, [name, ...directFirst.slice(0, maxItems).map((each) => each.name)]);
      const ownerOf = (each: string) => cutName(owners.get(each));
      return {
        service: name,
        owner: ownerOf(name),
        status: own?.status ?? 'missing',
        ...verdictBeside(
          own?.status ?? 'missing',
          (own ?? graph.missing.find((each) => each.name === name))?.verdict,
          own,
        ),
        ...countsOf(own?.verdict ? servingOf(own.verdict) : (own?.instances_up ?? 0), presumedOf(own?.verdict)),
        ...listOf('dependents', directFirst, ({ name, status, verdict, direct }) => ({
          service: name,
          status,
          ...verdictBeside(status, verdict),
          direct,
          owner: ownerOf(name),
        })),
        ...(found.length === 0 && { hint: 'No service declares that it needs this one. Others may still call it.' }),
      };
    },
  ),

  tool(
    'list_changes',
    'Lists registrations, updates, failures and removals with who made them and why, latest first. Also lists events of the registry itself, such as a restart.',
    {
      since: ageOrTime,
      service: service.optional(),
      environment,
      datacenter: datacenter.describe('Name of another region, or all'),
      before: querySchemas.before.optional().describe('For older changes: next_before of the previous result'),
    },
    async (reader, { since, service: name, environment, before, datacenter }) => {
      const query = {
        since: since && parseTime('since', since),
        services: name ? [name] : undefined,
        environment,
        datacenter,
        before: before || undefined,
      };
      const read = async (cluster_events: true | undefined) =>
        (await reader.run(operations.history, { ...query, grouped: true, limit: maxItems, cluster_events })).value;
      const {
        changes,
        cluster_events = [],
        next,
      } = (await read(true).catch(unlessBeyondReadLimit)) ?? (await read(undefined));
      return {
        changes: changes.map(changeOf),
        ...(cluster_events.length > 0 && listOf('cluster_events', cluster_events, clusterEventOf)),
        next_before: next ?? undefined,
      };
    },
  ),

  tool(
    'wait_for',
    'Waits until a service has an instance that is up, and returns its addresses and the counts by version. Use it after a start or a deployment, instead of polling.',
    {
      service,
      version,
      environment,
      datacenter,
      timeout_seconds: z.number('must be a number').default(30).describe(`At most ${maxWaitSeconds}`),
    },
    (reader, { service: name, timeout_seconds, ...wanted }) =>
      waitFor(reader, name, wanted, Math.min(timeout_seconds, maxWaitSeconds) * 1_000),
  ),

  tool(
    'cluster_status',
    'Names the services that are down or have another problem, worst first, with their owners. Also says whether the registry itself works. Use it to see what is wrong, or if other tools fail.',
    { environment },
    async (reader, query) => {
      const { leader, failures_tolerated, advice, members } = await reader.run(operations.status, undefined);
      const health = await reader.run(operations.health, undefined);
      const problems = await unlessUnavailable(
        readProblems(reader, health.status === 'healthy' ? 'linearizable' : 'stale', query),
      );
      return {
        status: health.status,
        advice: advice ?? health.reason,
        leader,
        failures_tolerated,
        ...listOf('members', members, ({ id, role, reachable }) => ({ id, role, reachable })),
        instances: {
          up: health.services_healthy,
          unhealthy: health.services_unhealthy,
          unknown: health.services_unknown,
        },
        ...(problems ?? { hint: 'The problems of services cannot be read now. Try again in a few seconds.' }),
      };
    },
  ),
];

/** @throws RegistryError `service_not_found` */
export async function readService(
  reader: McpReader,
  name: string,
  {
    datacenter,
    environment,
    include_environment,
    ...toolQuery
  }: ToolQuery & Pick<InstanceFilter, 'datacenter' | 'environment' | 'include_environment'> = {},
): Promise<ToolOutput> {
  const environments = environment ? belongingTo(environment) : include_environment && { include_environment };
  const filter = { ...(datacenter && { datacenter }), ...environments };
  const found = await reader.run(operations.instances, { name, filter });
  const [first, ...others] = found.value;
  const elsewhere = found.value.some(isTakenAsUp) ? undefined : await otherRegions(reader, name, filter);
  if (!first && elsewhere) {
    const message = `No instance of service '${name}' is registered${environmentPhraseOf(filter)}${regionsPhraseOf(filter) || ' in this region'}.`;
    throw new RegistryError('service_not_found', message, { details: elsewhere });
  }
  if (!first) throw await notRegistered(reader, name, filter);
  const records = [first, ...others] as const;
  // The dependency graph has only the local region, so it says nothing about the dependencies of a copy.
  const hasDependencies = records.some((record) => !record.datacenter && record.metadata.dependencies?.length);
  const dependencies = hasDependencies
    ? await unlessUnavailable(
        readDependencies(reader, name, environment ?? include_environment).catch(unlessBeyondReadLimit),
      )
    : undefined;
  const summaries = records.every((record) => record.datacenter)
    ? undefined
    : await unlessUnavailable(summariesOf(reader, [name], environment).catch(unlessBeyondReadLimit));
  const verdict = verdictBeside('up', summaries?.get(name)?.verdict, summaries?.get(name));
  return { ...serviceOf(records, toolQuery), ...verdict, ...dependencies, ...copyAgeOf(found), ...elsewhere };
}

/** Returns the named environment if the service runs there, or else production or the service's only environment. */
async function findMainEnvironment(
  reader: McpReader,
  service: string,
  named?: string,
): Promise<Environment | undefined> {
  const verdict = (await summariesOf(reader, [service])).get(service)?.verdict;
  const own = (verdict ? verdictsOf(verdict) : []).map(({ environment = assumedEnvironment }) => environment);
  return [named, assumedEnvironment].find((each): each is Environment => own.includes(each as Environment)) ?? own[0];
}

async function readGraphWith(
  reader: McpReader,
  service: string,
  direction: Relations['direction'],
  environment: Environment | undefined,
): Promise<DependencyGraph> {
  const around = { service, direction, transitive: true };
  const { value } = await reader.run(operations.dependencies, { environment, around });
  return processScheduler.inSlices(omittingPreviews(value), reader);
}

/** Returns the verdict on each direct dependency, and the dependencies at any depth that do not serve. */
async function readDependencies(reader: McpReader, name: string, environment?: string): Promise<ToolOutput> {
  const graph = await readGraphWith(reader, name, 'dependencies', await findMainEnvironment(reader, name, environment));
  const found = await processScheduler.inSlices(findingRelated(graph, name, 'dependencies', true), reader);
  const direct = found.filter((each) => each.direct).slice(0, maxItems);
  const notChecked = direct.flatMap((each) => (each.verdict?.not_checked ? each.name : []));
  const down = found.filter(({ status, verdict }) => (verdict ? !serves(verdict) : !isTakenAsUp({ status })));
  return {
    dependency_status: Object.fromEntries(
      direct.map((each) => [each.name, each.verdict ? nameVerdict(each.verdict) : each.status]),
    ),
    ...(notChecked.length > 0 && { dependencies_not_checked: notChecked }),
    ...(down.length > 0 &&
      listOf('dependencies_down', down, ({ name, status, verdict, direct }) => ({
        service: name,
        status,
        ...verdictBeside(status, verdict),
        direct,
      }))),
  };
}

/** Converts an age, a date, a Unix time or a written time into a time in the format of RFC 3339. */
function parseTime(argument: string, text: string): string {
  const time = [text, `${text}T00:00:00Z`].find((each) => querySchemas.since.safeParse(each).success);
  if (time) return time;
  const unixMs = unixMsOf(text);
  if (unixMs !== null) return new Date(unixMs).toISOString();
  const seconds = secondsOf(text.replace(/^(\d{1,6})d/, (_, days) => `${24 * days}h`));
  if (seconds !== null) return new Date(Math.max(0, Date.now() - seconds * 1_000)).toISOString();
  const message = `${argument} must be an age such as 15m, 2h or 7d, or a time such as 2026-01-01T12:00:00Z.`;
  throw new RegistryError('invalid_parameter', message);
}
