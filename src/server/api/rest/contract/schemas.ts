import { z } from 'zod';
import type { ListedNode } from '../../../../shared/model/nodes/listed-nodes.ts';
import type { ErrorBody } from '../../error-table.ts';
import type { TargetGroup } from '../../prometheus-targets.ts';
import { causeSchemas } from './cause-schemas.ts';
import { clusterSchemas } from './cluster-schemas.ts';
import { count, timestamp } from './fields.ts';
import { lockSchemas } from './lock-schemas.ts';
import { dependencies, errorCode, status } from './registry-schemas/common-fields.ts';
import { dependencySchemas } from './registry-schemas/dependencies.ts';
import { history } from './registry-schemas/history.ts';
import { copyAge, current, instanceSchemas, statusGroup, watched } from './registry-schemas/instances.ts';
import { catalog, overview, searchHits } from './registry-schemas/summaries.ts';
import type { FieldSchemas } from './shapes.ts';
import { sourceSchemas } from './source-schemas.ts';
import { tokenSchemas } from './token-schemas.ts';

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
  } satisfies FieldSchemas<ErrorBody> & Readonly<Record<string, z.ZodType>>)
  .describe('All errors have this form.');

const listedNode = z
  .object({
    name: z.string(),
    address: z.string(),
    meta: z.record(z.string(), z.string()),
    version: z.string().describe('Release of the agent. 0.0.0 for an external node.'),
    status: status.describe('unhealthy if the heartbeats of the agent are missing, or a check of the node fails.'),
    maintenance: z.boolean().describe('Whether the agent is in maintenance.'),
    external: z.literal(true).optional().describe('Present if the node has no agent.'),
    refused: z.array(z.string()).optional().describe('Services that the members refuse to register for the agent.'),
    draining: z.boolean().describe('Whether the node is drained, by an operator or by its maintenance.'),
    services: count.describe('Number of its instances in all environments. Several ids of one process count once.'),
  } satisfies FieldSchemas<ListedNode>)
  .describe('One node.');

/** Schemas of requests and responses, by their names in the OpenAPI document. */
export const schemas = {
  ...instanceSchemas,
  Catalog: catalog,
  CurrentInstance: current,
  WatchedInstance: watched,
  StatusGroup: statusGroup,
  History: history,
  SearchHits: searchHits,
  Position: z
    .object({
      revision: count,
      copy_ages: z
        .array(copyAge)
        .optional()
        .describe(
          'For each other region that the watch covers: the seconds since its copy was last known to equal it.',
        ),
      visibility: z
        .string()
        .optional()
        .describe('Stands for what the token sees. Present if it limits reading or names a further environment.'),
    })
    .describe('Position in the history.'),
  Compacted: z
    .object({ revision: count, new_cluster: z.literal(true).optional() })
    .describe('Revision of the state that follows, and whether you resumed after a revision of another cluster.'),
  ...dependencySchemas,
  Overview: overview,
  ...causeSchemas,
  ...clusterSchemas,
  ...tokenSchemas,
  ...lockSchemas,
  ...sourceSchemas,
  Nodes: z.array(listedNode),
  PrometheusTargets: z.array(
    z
      .object({
        targets: z.array(z.string()).describe('host:port'),
        labels: z.record(z.string(), z.string()),
      } satisfies FieldSchemas<TargetGroup>)
      .describe('One instance.'),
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
  return own as JsonSchema;
}

export interface JsonSchema {
  readonly $ref?: string;
  readonly type?: string;
  readonly description?: string;
  readonly anyOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly required?: readonly string[];
  readonly enum?: readonly unknown[];
  readonly maximum?: number;
  readonly [keyword: string]: unknown;
}
