/** The schemas of the reads that summarise the whole registry: the catalog, the search and the overview. */

import { z } from 'zod';
import type { NotChecked } from '../../../../../shared/model/checks/not-checked.ts';
import { type NodeProblem, nodeProblemKinds } from '../../../../../shared/model/nodes/node-problems.ts';
import type {
  DrainedNode,
  EnvironmentState,
  FailedRegion,
  MinimumNote,
  Overview,
  Problem,
  SearchHit,
  Silence,
} from '../../../../../shared/model/overview.ts';
import type { ServiceSummary } from '../../../../../shared/model/service.ts';
import {
  environmentName,
  instanceId,
  longEnvironmentName,
  serviceName,
} from '../../../../../shared/replicated/validation/registration-schemas.ts';
import { count, fieldsOf, timestamp } from '../fields.ts';
import { drainedInstance, serviceFacts, textParts, unserved, verdict } from '../verdict-schema.ts';
import { dependencies, id, name, status, version } from './common-fields.ts';

export const catalog = z.array(
  fieldsOf<ServiceSummary>()({
    name,
    status: status.describe('up if at least one instance is up, otherwise unknown if one is, otherwise unhealthy.'),
    versions: z.array(version).describe('Versions in use, newest first. At most 100: those that were registered last.'),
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
    verdict,
  }).describe('One service.'),
);

export const searchHits = z.array(
  fieldsOf<SearchHit>()({
    kind: z.enum(['service', 'instance', 'tag', 'owner', 'region']),
    service: serviceName.optional().describe('The service, or the service of the instance.'),
    instance: instanceId.optional(),
    match: z.string().describe('The value that contains the text, such as an address.'),
    status: status.optional().describe('Health of the service or instance. A missing service has none.'),
    services: count.optional().describe('Number of services with this tag, owner or region.'),
  }),
);

const serviceNote = fieldsOf<MinimumNote>()({
  service: z.string().describe('Name of the service.'),
  environment: longEnvironmentName.optional().describe('Absent if the service names no environment.'),
  text: z.string().describe('Sentences for people. They can change between releases.'),
  parts: textParts,
});

const problem = fieldsOf<Problem>()({
  service: name,
  verdict: verdict.unwrap().describe('Whether the service is up.'),
  facts: serviceFacts.describe('The current facts about the service. Only the 100 worst problems have them.'),
  kind: z
    .enum(['missing', 'down', 'unhealthy', 'expired', 'flapping', 'unserved', 'below_minimum', 'failing_calls'])
    .describe(
      'missing: others depend on it, and it has no instance. down: no instance is up, or none in production. unhealthy: some instances are unhealthy. expired: in the last hour, instances crashed or were removed for missing heartbeats or a failing check, and were not replaced. flapping: its instances fail again and again, with 3 successive failures in 15 minutes. unserved: the service has no other problem, but DNS, the Consul API or MCP returns none of its instances, or none of its candidates can lead. failing_calls: callers report that calls fail. below_minimum: the service has no other problem, but fewer instances serve than its min_up.',
    ),
  instances: count,
  instances_up: count,
  instances_expired: count.describe('Instances that crashed or expired in the last hour, and were not replaced.'),
  environments: z
    .array(
      z.object({ environment: longEnvironmentName, instances: count, instances_up: count, instances_expired: count }),
    )
    .describe(
      'The same numbers for each environment, production first. Instances without an environment are in none of them.',
    ),
  affected: z.array(instanceId).describe('Ids of the instances with the problem. At most 10.'),
  affected_total: count,
  unserved: unserved
    .optional()
    .describe(
      'Present if the service has instances that are not unhealthy, and some interface still has none to return.',
    ),
  since: timestamp.nullable().describe('When the problem began. null if unknown.'),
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
    .describe('Number of instances that were up: the first value, and the latest 60 changes in the last 30 minutes.'),
}).describe('A service that needs attention.');

export const overview = fieldsOf<Overview>()({
  environment: environmentName
    .optional()
    .describe('The environment that the query has named. Absent if it has named none.'),
  environments: z
    .array(
      fieldsOf<EnvironmentState>()({
        environment: environmentName,
        problems: count.describe('Number of its own services that are in trouble.'),
      }),
    )
    .optional()
    .describe(
      'Each environment and preview that has an instance or a problem, whatever the query has named. Absent if there is none.',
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
    .array(
      fieldsOf<FailedRegion>()({
        region: z.string().describe('metadata.region of the instances.'),
        instances: count.describe(
          'Number of instances that are unhealthy, or were removed in the last hour for missing heartbeats or a failing check, and were not replaced.',
        ),
        instances_left: count.describe('Number of instances that have not failed.'),
        services: count.describe('Number of services that the failed instances belong to.'),
        since: timestamp
          .nullable()
          .describe('When half of the failed instances had become unhealthy. null if unknown.'),
      }),
    )
    .describe(
      'Regions in which most instances have failed, from at least three services, while the other regions are healthier. At most 10, those with the most failed instances first.',
    ),
  node_problems: z
    .array(
      fieldsOf<NodeProblem>()({
        node: z.string().describe('Name of the node.'),
        address: z.string().describe('Address of the node.'),
        kind: z
          .enum(nodeProblemKinds)
          .describe(
            'heartbeats: its agent stopped sending heartbeats. check: a check of the node is critical. conflict: the agent of another machine asks for its name. services: its agent runs, but all its services fail. refused: the members refuse one of its services. A later release can add kinds.',
          ),
        check: z.string().optional().describe('Id of the critical check.'),
        claimed_from: z.string().optional().describe('Address of the other machine.'),
        refusal: z.string().optional().describe('Which services or heartbeats the members refuse, in words.'),
        services: count.describe('Number of services that have lost an instance through this problem.'),
        since: timestamp.describe('When the problem began.'),
      }),
    )
    .optional()
    .describe('Nodes that need attention, at most 10, the worst first. Absent if there is none.'),
  node_problems_total: count.optional().describe('Number of all nodes that need attention. Absent if there is none.'),
  drained_nodes: z
    .array(
      fieldsOf<DrainedNode>()({
        node: z.string().describe('Name of the node.'),
        text: z
          .string()
          .describe('Since when and why it is drained, for people. The words can change between releases.'),
        parts: textParts,
      }),
    )
    .optional()
    .describe('Nodes that are drained or in maintenance, at most 10, the oldest drain first. Absent if there is none.'),
  drained_nodes_total: count.optional().describe('Number of all such nodes. Absent if there is none.'),
  instances_serving: count.optional().describe('Instances that are up or presumed up, and do not drain.'),
  drained_instances: z
    .array(drainedInstance)
    .optional()
    .describe('At most 10 drained instances, without those that only drain with their node. Absent if there is none.'),
  drained_instances_total: count.optional().describe('Number of all such instances. Absent if there is none.'),
  silences: z
    .array(
      fieldsOf<Silence>()({
        text: z.string().describe('What the instances share, for people. The words can change between releases.'),
        since: timestamp.describe('When the first of them became unhealthy.'),
        instances: count,
        services: z.array(z.string()).describe('At most 100 of the affected services.'),
        silent_nodes: z.array(z.string()).optional().describe('At most 100 of the nodes whose agents fell silent.'),
      }),
    )
    .optional()
    .describe('Groups of instances that fell silent together, at most 10. Absent if there is none.'),
  service_notes: z
    .array(serviceNote)
    .optional()
    .describe(
      'At most 10 notes that raise no alarm: on starting or failed instances, and on services that share a native name. Absent if there is none.',
    ),
  service_notes_total: count.optional().describe('Number of all such notes. Absent if there is none.'),
  vanished_services: z
    .array(serviceNote)
    .optional()
    .describe('At most 10 long-running services whose instances have all stopped cleanly. Absent if there is none.'),
  vanished_services_total: count.optional().describe('Number of all such services. Absent if there is none.'),
  instances_lost: count
    .optional()
    .describe(
      'Instances that the problems and the vanished services lack, and that are not listed. Absent if there is none.',
    ),
  not_checked: fieldsOf<NotChecked>()({
    instances: count,
    services: z.array(z.string()).describe('The first 10 of their services by name.'),
    services_total: count,
  })
    .optional()
    .describe('Serving instances that have neither heartbeats nor a check of their own. Absent if there is none.'),
  previews_total: count.optional().describe('Number of previews that have an instance. Absent if there is none.'),
  minimum_notes: z
    .array(serviceNote)
    .optional()
    .describe(
      'Why a service is below its `min_up`, or that its minimum blocks every drain. At most 10. Absent if there is none.',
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
});
