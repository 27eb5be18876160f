/** The schemas of the reads that summarise the whole registry: the catalog, the search and the overview. */

import { z } from 'zod';
import { nodeProblemKinds } from '../../../../../shared/model/nodes/node-problems.ts';
import { problemKinds } from '../../../../../shared/model/overview.ts';
import type { CatalogSummary } from '../../../../../shared/replicated/queries/catalog-queries.ts';
import { instanceId, serviceName } from '../../../../../shared/replicated/validation/registration-schemas.ts';
import { count, environment, timestamp } from '../fields.ts';
import { shapesOf, typedAs, writtenByHand } from '../shapes.ts';
import { drainedInstance, serviceFacts, textParts, unserved, verdict } from '../verdict-schema.ts';
import { dependencies, id, name, status, version } from './common-fields.ts';

const shape = shapesOf('overview');

const summary = writtenByHand<CatalogSummary>(
  'CatalogSummary',
  'replicated/queries/catalog-queries.ts',
  'overview',
)('A service as the catalog summarises it.', {
  name,
  status: status.describe('up if at least one instance is up, otherwise unknown if one is, otherwise unhealthy.'),
  versions: z.array(version).describe('Versions in use, newest first. At most the newest 100.'),
  instances: count.describe('Number of instances.'),
  instances_up: count,
  instances_unhealthy: count,
  instances_unknown: count,
  instances_draining: count.describe('Instances that an operator has drained, in any status.'),
  version_counts: z.record(z.string(), count).describe('Number of instances of each version, newest version first.'),
  interfaces: z.array(z.string()).describe('Interface types of its instances. At most 20.'),
  owners: z.array(z.string()).describe('Owners of its instances. At most 20.'),
  tags: z.array(z.string()).describe('Tags of its instances. At most 20.'),
  dependencies: dependencies.describe('Services that at least one of its instances depends on. At most 1000.'),
  dependents: count.describe('Number of other services that depend on it directly.'),
  changed_at: timestamp
    .nullable()
    .describe(
      'Time of its last change, heartbeats excluded. null if the member started from a snapshot and the change is older.',
    ),
});

export const catalog = z.array(
  shape(
    'ServiceSummary',
    'One service of the catalog.',
    { verdict: verdict.describe('Whether the service is up. Absent for the copies of another region.') },
    summary,
  ),
);

export const searchHits = z.array(
  shape('SearchHit', 'One result of a text search.', {
    kind: z.enum(['service', 'instance', 'tag', 'owner', 'region']),
    service: serviceName
      .optional()
      .describe('The service, or the service of the instance. Absent for tags, owners and regions.'),
    instance: instanceId.optional(),
    match: z
      .string()
      .describe('The value that contains the text: a name, an id, an address, a version, a tag, an owner or a region.'),
    status: status.optional().describe('Health of the service or instance. A missing service has none.'),
    services: count.optional().describe('Number of services with this tag, owner or region.'),
    environments: z
      .array(environment)
      .optional()
      .describe(
        'The environments that have the hit, or that need the missing service. Absent if that is only production.',
      ),
  }),
);

const serviceNote = shape(
  'MinimumNote',
  'A note on a service in one environment, such as why it is below its min_up.',
  {
    service: z.string().describe('Name of the service.'),
    environment: environment.optional().describe('Absent if the service names no environment.'),
    text: z.string().describe('Sentences for people. They can change between releases.'),
    parts: textParts,
  },
);

const environmentCounts = shape('EnvironmentCounts', 'The instance counts of a service in one environment.', {
  environment,
  instances: count,
  instances_up: count,
  instances_expired: count,
});

const problem = shape(
  'Problem',
  'A service that needs attention in the environment of its verdict. All counts and names are those in that environment.',
  {
    service: name,
    verdict: verdict.unwrap().describe('Whether the service is up.'),
    facts: serviceFacts.describe('The current facts about the service. Only the 100 worst problems have them.'),
    kind: typedAs(z.enum(problemKinds), 'ProblemKind', 'model/overview.ts').describe(
      'missing: others depend on it, and it has no instance. down: no instance is up, or none in production. unhealthy: some instances are unhealthy. expired: in the last hour, instances crashed or were removed for missing heartbeats or a failing check, and were not replaced. flapping: its instances fail again and again, with 3 successive failures in 15 minutes. unserved: the service has no other problem, but DNS, the Consul API or MCP returns none of its instances, or none of its candidates can lead. failing_calls: callers report that calls fail. below_minimum: the service has no other problem, but fewer instances serve than its min_up.',
    ),
    instances: count,
    instances_up: count,
    instances_expired: count.describe('Instances that crashed or expired in the last hour, and were not replaced.'),
    environments: z
      .array(environmentCounts)
      .describe(
        'The same numbers for the environment of the verdict and each of its others, production first. Instances without an environment are in none of them.',
      ),
    affected: z.array(instanceId).describe('Ids of the instances with the problem. At most 10.'),
    affected_total: count,
    unserved: unserved
      .optional()
      .describe(
        'Present if the service has instances that are not unhealthy, and some interface still has none to return.',
      ),
    since: timestamp
      .nullable()
      .describe(
        'When the problem began: when the first instance failed, or the last instance if none is up. null if the history has no such change.',
      ),
    removal_at: timestamp
      .nullable()
      .describe('When the next unhealthy instance will be removed unless it sends a heartbeat. null if there is none.'),
    dependents: z
      .array(serviceName)
      .describe(
        'Services that depend on it directly. They break if it has no instance that is up. Includes those whose last instances expired in the last hour. At most 10.',
      ),
    dependents_total: count,
    last_seen: z
      .object({
        id,
        label: z.string().optional().describe('For the instance of a host agent, a name such as "web on h1".'),
        version,
        at: timestamp,
      })
      .nullable()
      .describe('For a service without instances, the instance that was removed last. null if unknown.'),
    up_history: z
      .array(z.object({ at: timestamp, up: count }))
      .describe('Number of instances that served: the first value, and the latest 60 changes in the last 30 minutes.'),
  },
);

const environmentState = shape('EnvironmentState', 'An environment or a preview that has an instance or a problem.', {
  environment,
  services: count
    .optional()
    .describe('Number of services that have an instance in it, without the members and the nodes.'),
  problems: count.describe('Number of its own services that are in trouble.'),
});

const failedRegion = shape('FailedRegion', 'A region in which most instances have failed.', {
  region: z.string().describe('metadata.region of the instances.'),
  instances: count.describe(
    'Number of instances that are unhealthy, or were removed in the last hour for missing heartbeats or a failing check, and were not replaced.',
  ),
  instances_left: count.describe('Number of instances that have not failed.'),
  services: count.describe('Number of services that the failed instances belong to.'),
  since: timestamp.nullable().describe('When half of the failed instances had become unhealthy. null if unknown.'),
});

const nodeProblem = shape('NodeProblem', 'A node that needs attention.', {
  node: z.string().describe('Name of the node.'),
  address: z.string().describe('Address of the node.'),
  kind: z
    .enum(nodeProblemKinds)
    .describe(
      'heartbeats: its agent stopped sending heartbeats. check: a check of the node is critical. conflict: the agent of another machine asks for its name. services: its agent runs, but all its services fail. refused: the members refuse one of its services. A later release can add kinds.',
    ),
  check: z.string().optional().describe('Id of the critical check, for the kind check.'),
  claimed_from: z.string().optional().describe('Address of the other machine, for the kind conflict.'),
  refusal: z
    .string()
    .optional()
    .describe(
      'What the members refuse, as a clause: services for the kind refused, or a token for the kind heartbeats.',
    ),
  services: count.describe('Number of services that have lost an instance through this problem.'),
  since: timestamp.describe('When the problem began.'),
});

const drainedNode = shape('DrainedNode', 'A node that is drained, or that its agent has put into maintenance.', {
  node: z.string().describe('Name of the node.'),
  text: z.string().describe('Since when and why it is drained, for people. The words can change between releases.'),
  parts: textParts,
});

const silence = shape('Silence', 'Instances that fell silent together, and so probably have one cause.', {
  text: z.string().describe('What the instances share, for people. The words can change between releases.'),
  since: timestamp.describe('When the first of them became unhealthy.'),
  instances: count,
  services: z.array(z.string()).describe('At most 100 of the affected services.'),
  silent_nodes: z.array(z.string()).optional().describe('At most 100 of the nodes whose agents fell silent.'),
});

const notChecked = shape('NotChecked', 'The instances outside the previews that serve although nothing checks them.', {
  instances: count,
  services: z.array(z.string()).describe('The first 10 of their services by name.'),
  services_total: count,
});

export const overview = shape(
  'Overview',
  'What is registered, and what needs attention. The counts of instances count the ids of one process once.',
  {
    environment: environment
      .optional()
      .describe('The environment that the query has named. Absent if it has named none.'),
    environments: z
      .array(environmentState)
      .optional()
      .describe(
        'Each environment and preview that has an instance or a problem, whatever the query has named, production first. Absent if there is none.',
      ),
    at: timestamp.describe('Time of this overview, by the clock of the leader.'),
    services: count.describe('Number of services that have an instance.'),
    services_missing: count.describe(
      'Number of services that have no instance, and that others depend on or did until they expired.',
    ),
    instances: count,
    instances_up: count,
    instances_unhealthy: count,
    instances_unknown: count,
    failed_regions: z
      .array(failedRegion)
      .describe(
        'Regions in which most instances have failed, from at least three services, while the other regions are healthier. At most 10, those with the most failed instances first.',
      ),
    node_problems: z
      .array(nodeProblem)
      .optional()
      .describe(
        'Nodes that need attention, at most 10. The node on which the most services lost an instance comes first. Absent if there is none.',
      ),
    node_problems_total: count.optional().describe('Number of all nodes that need attention. Absent if there is none.'),
    drained_nodes: z
      .array(drainedNode)
      .optional()
      .describe(
        'Nodes that are drained or in maintenance, at most 10, the oldest drain first. Absent if there is none.',
      ),
    drained_nodes_total: count.optional().describe('Number of all such nodes. Absent if there is none.'),
    instances_serving: count.optional().describe('Instances that are up or presumed, and do not drain.'),
    instances_presumed: count
      .optional()
      .describe('Serving instances that are unknown since the registry restarted. Absent if there is none.'),
    drained_instances: z
      .array(drainedInstance)
      .optional()
      .describe(
        'At most 10 drained instances, without those that only drain with their node. Absent if there is none.',
      ),
    drained_instances_total: count.optional().describe('Number of all such instances. Absent if there is none.'),
    silences: z
      .array(silence)
      .optional()
      .describe(
        'Groups of instances that fell silent together, at most 10, the largest first. A single silent node is in node_problems. Absent if there is none.',
      ),
    service_notes: z
      .array(serviceNote)
      .optional()
      .describe(
        'At most 10 notes that raise no alarm, sorted by service: on starting or failed instances, on failing calls, and on services that share a native name. Absent if there is none.',
      ),
    service_notes_total: count.optional().describe('Number of all such notes. Absent if there is none.'),
    vanished_services: z
      .array(serviceNote)
      .optional()
      .describe(
        'At most 10 long-running services whose instances have all stopped cleanly. They raise no alarm. Absent if there is none.',
      ),
    vanished_services_total: count.optional().describe('Number of all such services. Absent if there is none.'),
    instances_lost: count
      .optional()
      .describe(
        'Instances that the problems and the vanished services lack, and that are not listed. Absent if there is none.',
      ),
    not_checked: notChecked
      .optional()
      .describe('Serving instances that have neither heartbeats nor a check of their own. Absent if there is none.'),
    previews_total: count.optional().describe('Number of previews that have an instance. Absent if there is none.'),
    minimum_notes: z
      .array(serviceNote)
      .optional()
      .describe(
        'Why a service is below its min_up, or that its minimum blocks every drain. At most 10, the services below their minimum first. Absent if there is none.',
      ),
    minimum_notes_total: count.optional().describe('Number of all such notes. Absent if there is none.'),
    problems: z
      .array(problem)
      .describe(
        'The services that need attention, at most 10,000. The worst 100 come first, in order of severity and with all details. The others have only their kind and their counts.',
      ),
    problems_total: count,
    failures_known_since: timestamp
      .nullable()
      .describe(
        'Instances that were removed before this time are missing in problems; null if the member knows the whole last hour.',
      ),
  },
);
