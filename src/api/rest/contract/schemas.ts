import { z } from 'zod';
import { checkFields } from '../../../model/checks/check-schemas.ts';
import { type CheckRecord, checkStatuses } from '../../../model/checks/checks.ts';
import type { DependencyGraph, RelatedService } from '../../../model/dependencies.ts';
import type { ErrorCode } from '../../../model/errors.ts';
import type { HistoryPage, PastChange } from '../../../model/history.ts';
import { maxWeight } from '../../../model/maintenance.ts';
import type { FailedRegion, Overview, Problem, SearchHit } from '../../../model/overview.ts';
import { querySchemas } from '../../../model/queries/query-schemas.ts';
import type {
  CurrentRecord,
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  InstanceRecord,
  MaintenanceResult,
  Metadata,
  RegistrationResult,
  ResignationResult,
  Ttl,
  WatchedRecord,
} from '../../../model/records.ts';
import { presumptions } from '../../../model/records.ts';
import type { ServiceSummary } from '../../../model/service.ts';
import { comparedFields } from '../../../model/stored/fields.ts';
import {
  environments,
  instanceId,
  maintenanceBody,
  metadata,
  registrationBody,
  resignationBody,
  serviceName,
  targetBody,
  updateBody,
} from '../../../model/validation/registration-schemas.ts';
import { type ErrorBody, errorTable } from '../../error-table.ts';
import type { TargetGroup } from '../../prometheus-targets.ts';
import { causeSchemas } from './cause-schemas.ts';
import { clusterSchemas } from './cluster-schemas.ts';
import { count, type Fields, fieldsOf, timestamp } from './fields.ts';
import { lockSchemas } from './lock-schemas.ts';
import { sourceSchemas } from './source-schemas.ts';
import { tokenSchemas } from './token-schemas.ts';
import { unserved, verdict } from './verdict-schema.ts';

const status = z.enum(['up', 'unhealthy', 'unknown']).describe('Health of the instance.');
const revision = count.describe('Revision of the last change, heartbeats excluded.');
const leaseId = count.describe('Fencing token. Each registration gets a higher one.');
const name = serviceName.describe('Name of the service.');
const id = instanceId.describe('Id of the instance.');
const weight = z.int().min(1).max(maxWeight);
const version = z.string().describe('A semantic version.');
const dependencies = z.array(serviceName);
const health = z
  .enum(['up', 'unhealthy', 'unknown', 'missing'])
  .describe('up if at least one instance is up. missing if there is no instance.');

const ttl = fieldsOf<Ttl>()({
  heartbeat_interval: z.number().describe('Interval between heartbeats.'),
  unhealthy_after: z.number().describe('Time without a heartbeat until the instance is unhealthy.'),
  remove_after: z.number().describe('Time without a heartbeat until the instance is removed.'),
}).describe('Lease times in seconds.');

const check = fieldsOf<CheckRecord>()({
  ...checkFields,
  method: checkFields.method.optional(),
  tls: checkFields.tls.optional(),
  tls_skip_verify: checkFields.tls_skip_verify.optional(),
  tls_server_name: checkFields.tls_server_name.optional(),
  remove_after: checkFields.remove_after.optional(),
  disable_redirects: checkFields.disable_redirects.optional(),
  failures_before_critical: checkFields.failures_before_critical.optional(),
  failures_before_warning: checkFields.failures_before_warning.optional(),
  success_before_passing: checkFields.success_before_passing.optional(),
  status: z.enum(checkStatuses).describe('unknown: no member has a result.'),
  output: z.string().describe('The status or error that the last probe got.'),
  since: timestamp.describe('When the check got its status.'),
}).describe('A health check and its result.');

const record = {
  name,
  id,
  version,
  interfaces: z.record(z.string(), z.string()).describe('Address by interface type.'),
  // The cast is safe: the inferred type differs only in allowing `undefined`, which JSON cannot contain.
  metadata: metadata as unknown as z.ZodType<Metadata>,
  ttl,
  status,
  last_heartbeat: timestamp,
  registered_at: timestamp,
  revision,
  lease_id: leaseId,
  draining: z
    .boolean()
    .optional()
    .describe('true: an operator drains the instance. Use another one while one is up. Otherwise absent.'),
  weight: weight
    .optional()
    .describe('Share of the requests, relative to the other instances of the service. Absent if it is 100.'),
  maintenance: z
    .boolean()
    .optional()
    .describe(
      "true: the drain is Consul's maintenance mode, so DNS and xDS never return the instance. Otherwise absent.",
    ),
  permanent: z.boolean().optional().describe('true: the instance stays until it is deregistered. Otherwise absent.'),
  checks: z.array(check).optional().describe('The health checks of the instance. Absent if it has none.'),
  candidate: z
    .boolean()
    .optional()
    .describe('true: the instance takes part in the election of a leader. Otherwise absent.'),
  confirms_handover: z
    .boolean()
    .optional()
    .describe('true: the next leader waits until this one has confirmed that it has stopped. Otherwise absent.'),
  leader: z
    .boolean()
    .optional()
    .describe('true: the instance is the leader of its service and environment. Otherwise absent.'),
  leader_token: count
    .optional()
    .describe('Fencing token of the leader. Each election gives a higher one. Absent for other instances.'),
  source: z.string().optional().describe('The name of the source that owns the instance. Absent for other instances.'),
  datacenter: z
    .string()
    .optional()
    .describe('The region from which the instance was copied. Absent for a local instance.'),
  distance: count.optional().describe('The distance of that region. nearest prefers the lowest distance.'),
  warning: z.boolean().optional().describe('true: the source reports that a check has a warning. Otherwise absent.'),
  presumed: z
    .enum(presumptions)
    .optional()
    .describe(
      'After a restart of the cluster, an unknown instance gets the traffic of this state: the state from before the restart, or unhealthy if its heartbeats are overdue. Absent once the registry has a new observation.',
    ),
};
const instance = fieldsOf<InstanceRecord>()(record).describe('One instance.');
const warnings = z
  .array(z.object({ field: z.string(), message: z.string() }))
  .optional()
  .describe('Likely mistakes in the request, such as an address that other machines cannot reach.');
const instanceSelection = instance
  .partial()
  .required({ name: true, id: true })
  .describe('Selected fields of an instance.');
const shownInstance = z.union([instance, instanceSelection]);

const consul = z
  .object({
    id: z.string(),
    name: z.string(),
    address: z.string(),
    port: count,
    tags: z.array(z.string()),
    meta: z.record(z.string(), z.string()),
    weights: z.object({ passing: count, warning: count }),
    others: z.record(z.string(), z.unknown()),
  })
  .optional()
  .describe("What Consul's API shows of an instance that was registered through it. Only in a watch with consul=true.");

const current = fieldsOf<CurrentRecord>()({ ...record, consul }).describe('An instance of the current state.');

const watched = fieldsOf<WatchedRecord>()({
  ...record,
  consul,
  status: z.enum(['up', 'unhealthy', 'unknown', 'down']).describe('down: the instance is no longer registered.'),
  changed: z
    .array(z.string())
    .optional()
    .describe(`Fields that have changed: ${comparedFields.join(', ')}.`),
  matches: z.literal(false).optional().describe('false: the instance no longer meets the filter. Otherwise absent.'),
}).describe('An instance after a change.');

const related = fieldsOf<RelatedService>()({
  name,
  status: health,
  instances: count,
  instances_up: count,
  instances_unhealthy: count,
  verdict,
  direct: z.boolean().describe('Whether the dependency is direct.'),
}).describe('A dependency or dependent.');

const problem = fieldsOf<Problem>()({
  service: name,
  verdict,
  kind: z
    .enum(['missing', 'down', 'unhealthy', 'expired', 'flapping', 'unserved'])
    .describe(
      'missing: others depend on it, and it has no instance. down: no instance is up, or none in production. unhealthy: some instances are unhealthy. expired: in the last hour, instances crashed or were removed for missing heartbeats or a failing check, and were not replaced. flapping: in the last 10 minutes, an instance became unhealthy or was registered again with the same version at least 3 times, or 3 instances, one after another, stopped within a minute of their registration. Flapping ends after a quiet period of twice the time between the latest three such events, and of at least a minute. unserved: the service has no other problem, but DNS, the Consul API or MCP returns none of its instances, or none of its candidates can lead.',
    ),
  instances: count,
  instances_up: count,
  instances_expired: count.describe('Instances that crashed or expired in the last hour, and were not replaced.'),
  environments: z
    .array(
      z.object({ environment: z.enum(environments), instances: count, instances_up: count, instances_expired: count }),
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
    .object({ id, version, at: timestamp })
    .nullable()
    .describe('For a service without instances, the instance that was removed last. null if unknown.'),
  up_history: z
    .array(z.object({ at: timestamp, up: count }))
    .describe('Number of instances that were up: the first value, and the latest 60 changes in the last 30 minutes.'),
}).describe('A service that needs attention.');

const target = targetBody.describe('An instance and its lease.');

const relation = { name, status: health, verdict, transitive: z.boolean() };

const errorCode = z.enum(Object.keys(errorTable) as [ErrorCode, ...ErrorCode[]]);

const error = z
  .object({
    error: errorCode.describe('Error code.'),
    message: z.string().describe('What is wrong and how to fix it.'),
    field: z.string().optional().describe('The invalid field or parameter, such as interfaces.REST.'),
    value: z.unknown().optional().describe('The rejected value, shortened.'),
    details: z.record(z.string(), z.unknown()).optional().describe('Details that depend on the error code.'),
    missing_dependencies: dependencies.optional().describe('Only with dependency_not_found. At most 10.'),
    deregistered_at: timestamp.optional().describe('Only with service_gone.'),
    request_id: z.string(),
    retryable: z.boolean().describe('Whether the same request can succeed later. Repeating it is safe.'),
  } satisfies Fields<ErrorBody> & Readonly<Record<string, z.ZodType>>)
  .describe('All errors have this form.');

/** Schemas of requests and responses, by their names in the OpenAPI document. */
export const schemas = {
  Registration: registrationBody.describe('A registration. At most 10 KB as JSON.'),
  RegistrationResult: fieldsOf<Omit<RegistrationResult, 'created'>>()({
    id,
    name,
    version,
    status: z
      .enum(['up', 'unhealthy', 'unknown', 'down'])
      .describe('down: the request was repeated, and the instance has been removed since the first one.'),
    registered_at: timestamp,
    lease_id: leaseId,
    heartbeat_interval: z.number().describe('Send a heartbeat every so many seconds.'),
    heartbeat_timeout: z.number().describe('Seconds without a heartbeat until the instance is unhealthy.'),
    revision,
    warnings,
  }),
  InstanceUpdate: updateBody
    .partial()
    .describe('Changes of an instance. If you send name and id, they must match the path.'),
  Maintenance: maintenanceBody.partial().describe('If you send name and id, they must match the path.'),
  MaintenanceResult: fieldsOf<MaintenanceResult>()({
    name,
    id,
    draining: z.boolean(),
    weight,
    revision,
  }),
  Resignation: resignationBody
    .partial({ name: true, id: true })
    .describe('If you send name and id, they must match the path.'),
  ResignationResult: fieldsOf<ResignationResult>()({
    resigned: z
      .boolean()
      .describe(
        'false: nothing has changed, because the token is outdated, its handover waits for stopped, or the lease still exists or has no handover.',
      ),
  }),
  Metadata: metadata,
  Ttl: ttl,
  Check: check,
  Lease: targetBody.partial().describe('If you send name and id, they must match the path.'),
  HeartbeatTarget: target,
  HeartbeatBatch: z.strictObject({ instances: z.array(target) }),
  HeartbeatResult: fieldsOf<HeartbeatResult>()({
    status,
    last_heartbeat: timestamp,
    lease_renewed: z.literal(true),
    ttl_remaining: z.number().describe('Seconds until the instance is unhealthy without another heartbeat.'),
    leader_token: count.optional().describe('Fencing token, if the instance is the leader. Otherwise absent.'),
  }),
  HeartbeatsResult: fieldsOf<HeartbeatsResult>()({
    renewed: count.describe('Number of renewed leases.'),
    failed: z
      .array(z.object({ name: z.string(), id: z.string(), error: errorCode, message: z.string() }))
      .describe('Heartbeats that renewed no lease, and why. validation_error: the entry is malformed.'),
  }),
  DeregistrationResult: fieldsOf<DeregistrationResult>()({ message: z.string(), deregistered_at: timestamp }),
  Instance: instance,
  InstanceSelection: instanceSelection,
  ShownInstance: shownInstance.describe('An Instance, or the selected fields of one.'),
  UpdatedInstance: instance.extend({ warnings }).describe('An Instance after an update.'),
  ShownInstances: z.array(shownInstance),
  OneOrMoreInstances: z
    .union([shownInstance, z.array(shownInstance)])
    .describe('One instance, or an array of several.'),
  Catalog: z.array(
    fieldsOf<ServiceSummary>()({
      name,
      status: status.describe('up if at least one instance is up, otherwise unknown if one is, otherwise unhealthy.'),
      versions: z
        .array(version)
        .describe('Versions in use, newest first. At most 100: those that were registered last.'),
      instances: count.describe('Number of instances.'),
      instances_up: count,
      instances_unhealthy: count,
      instances_unknown: count,
      instances_draining: count.describe('Instances that an operator has drained, in any status.'),
      version_counts: z
        .record(z.string(), count)
        .describe('Number of instances of each version, newest version first.'),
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
  ),
  CurrentInstance: current,
  WatchedInstance: watched,
  History: fieldsOf<HistoryPage>()({
    cluster_events: z
      .array(causeSchemas.ClusterEvent)
      .optional()
      .describe(
        'The events of the registry itself in the time span of this page, latest first. Only with cluster_events=true.',
      ),
    changes: z.array(
      fieldsOf<PastChange>()({
        type: querySchemas.type.element,
        revision: count,
        at: timestamp.describe('When the leader received the change.'),
        actor: z
          .string()
          .nullable()
          .describe(
            'Who asked for the change: the address of the client, or "member NAME". null for changes of the status, for expiry, and if different clients asked for the changes of a group.',
          ),
        reason: z
          .string()
          .optional()
          .describe(
            'Why the change happened, as its requester said or as the registry observed. Absent if nothing says why.',
          ),
        record: watched,
        // The cast is safe: the inferred type differs only in allowing `undefined`, which JSON cannot contain.
        before: instance
          .partial()
          .nullable()
          .describe('Earlier values of the fields in record.changed. null for a new instance.') as unknown as z.ZodType<
          PastChange['before']
        >,
        count: count.describe(
          'Number of changes that were combined into this one. The other fields are those of the latest.',
        ),
        instances: count.describe('Number of instances that changed.'),
        service_instances: count
          .nullable()
          .describe(
            'Number of instances that the service had after the latest of the combined changes. null if unknown.',
          ),
        first_revision: count.describe('Revision of the earliest of the combined changes.'),
        first_at: timestamp,
      }).describe('A change.'),
    ),
    total: count.describe(
      'Number of matching changes after begins_after. Changes that were combined into a group count separately.',
    ),
    failures: count.describe(
      'Number of instances in the counted changes that became unhealthy or expired. An instance that did both counts once.',
    ),
    begins_after: count.describe(
      'total, failures and intervals count the changes after this revision. Older ones are on the last pages.',
    ),
    begins_at: timestamp.describe('Time of the revision begins_after.'),
    next: count
      .nullable()
      .describe(
        'To get the next page, send this value as the parameter before. null on the last page. A page can be empty although there is a next one.',
      ),
    searched_back_to: timestamp.describe('All matching changes after this time are on this page or an earlier one.'),
    intervals: z
      .array(z.object({ at: timestamp, changes: count, failures: count }))
      .describe(
        'Number of matching changes over time, oldest first, at most 240. Intervals without changes are omitted.',
      ),
    interval_seconds: count.describe('Length of each interval.'),
  }),
  SearchHits: z.array(
    fieldsOf<SearchHit>()({
      kind: z.enum(['service', 'instance', 'tag', 'owner', 'region']),
      service: serviceName.optional().describe('The service, or the service of the instance.'),
      instance: instanceId.optional(),
      match: z.string().describe('The value that contains the text, such as an address.'),
      status: status.optional().describe('Health of the service or instance. A missing service has none.'),
      services: count.optional().describe('Number of services with this tag, owner or region.'),
    }),
  ),
  Position: z
    .object({
      revision: count,
      copy_ages: z
        .array(z.object({ datacenter: name, age: z.number() }))
        .optional()
        .describe(
          'For each other region that the watch covers: the seconds since its copy was last known to equal it.',
        ),
    })
    .describe('Position in the history.'),
  Compacted: z
    .object({ revision: count, new_cluster: z.literal(true).optional() })
    .describe('Revision of the state that follows, and whether you resumed after a revision of another cluster.'),
  DependencyGraph: fieldsOf<DependencyGraph>()({
    services: z.array(
      z
        .object({
          name,
          status: health,
          instances: count,
          instances_up: count,
          instances_unhealthy: count,
          dependencies,
          verdict,
        })
        .describe('One service.'),
    ),
    edges: z.array(z.object({ from: serviceName, to: serviceName })),
    missing: z
      .array(z.object({ name, required_by: z.array(serviceName), verdict }))
      .describe('Dependencies without an instance. At most 10000.'),
    cycles: z
      .array(dependencies)
      .describe('Circular dependencies: one cycle for each group of services that depend on each other.'),
    startup_order: z
      .array(dependencies)
      .describe(
        'Services in levels. Start all services of a level together, after all previous levels. Services in a cycle share a level.',
      ),
  }),
  Dependencies: z.object({
    ...relation,
    dependencies: z.array(related),
    ready: z.boolean().describe('Whether all dependencies serve, here or in a peer region.'),
  }),
  Dependents: z.object({ ...relation, dependents: z.array(related) }),
  Overview: fieldsOf<Overview>()({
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
  }),
  ...causeSchemas,
  ...clusterSchemas,
  ...tokenSchemas,
  ...lockSchemas,
  ...sourceSchemas,
  PrometheusTargets: z.array(
    fieldsOf<TargetGroup>()({
      targets: z.array(z.string()).describe('host:port'),
      labels: z.record(z.string(), z.string()),
    }).describe('One instance.'),
  ),
  Description: z.record(z.string(), z.unknown()).describe('An OpenAPI 3.1 document.'),
  Text: z.string(),
  Error: error,
} as const satisfies Readonly<Record<string, z.ZodType>>;

export type SchemaName = keyof typeof schemas;

/**
 * Integers get an explicit format, because generated clients would otherwise use 32 bits, which is too few for
 * revisions and lease ids.
 */
const conversion = {
  io: 'input',
  override({ jsonSchema }: { readonly jsonSchema: z.core.JSONSchema.BaseSchema }) {
    if (jsonSchema.type === 'integer' && (jsonSchema.maximum ?? Number.POSITIVE_INFINITY) >= 2 ** 31)
      jsonSchema.format = 'int64';
  },
} as const;

/**
 * Returns all schemas by name as JSON Schema (draft 2020-12), with references between them. The schemas of responses
 * allow further fields, because later releases may add some.
 */
export function jsonSchemas(): Readonly<Record<string, JsonSchema>> {
  const registry = z.registry<{ readonly id: string }>();
  for (const [id, schema] of Object.entries(schemas)) registry.add(schema, { id });
  const made = z.toJSONSchema(registry, { ...conversion, uri: (id) => `#/components/schemas/${id}` });
  return Object.fromEntries(
    Object.entries(made.schemas).map(([id, { $schema: _, $id: __, ...schema }]) => [id, schema]),
  ) as Readonly<Record<string, JsonSchema>>;
}

/** Converts a single schema to JSON Schema, without references to the named schemas. */
export function jsonSchemaOf(schema: z.ZodType): JsonSchema {
  const { $schema: _, ...own } = z.toJSONSchema(schema, conversion);
  return own;
}

export type JsonSchema = Readonly<Record<string, unknown>>;
