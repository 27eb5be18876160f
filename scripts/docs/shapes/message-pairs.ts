/** Pairs the fields of the public protobuf messages with the fields of the schemas of the same responses. */

import protobuf from 'protobufjs';
import { z } from 'zod';
import { schemas } from '../../../src/server/api/rest/contract/schemas.ts';
import { schema as protocol } from '../../../src/shared/grpc-messages/schema.ts';
import { entryOf, type Field, listFields } from './schema-walk.ts';

const instances = z.object({ instances: z.array(schemas.Instance) });
/** REST sends these two values as headers. */
const paging = { total: z.int(), next_cursor: z.string().nullable() };
const claim = z.object({ claim: schemas.Claim });
const position = schemas.Position.omit({ revision: true });

/** The schema of each message. A message inside another one needs no row if it has the same place in the schema. */
export const schemaOfMessage: Readonly<Record<string, z.ZodType>> = {
  Instance: schemas.CurrentInstance,
  RegisterResponse: schemas.RegistrationResult,
  HeartbeatResponse: schemas.HeartbeatResult,
  HeartbeatsResponse: schemas.HeartbeatsResult,
  DeregisterResponse: schemas.DeregistrationResult,
  UpdateResponse: z.object({ instance: schemas.Instance, warnings: schemas.UpdatedInstance.shape.warnings }),
  SetMaintenanceResponse: schemas.MaintenanceResult,
  SetGuardedMaintenanceResponse: schemas.MaintenanceResult,
  SetNodeMaintenanceResponse: schemas.NodeMaintenanceResult,
  ExpectResponse: schemas.ExpectationResult,
  ResignResponse: schemas.ResignationResult,
  GetServiceResponse: instances,
  ListServicesResponse: instances.extend(paging),
  FindCapabilitiesResponse: instances,
  GetCatalogResponse: z.object({ services: schemas.Catalog, ...paging }),
  GetHistoryResponse: schemas.History,
  WhyResponse: z.object({ explanation: schemas.Explanation }),
  SearchResponse: z.object({ hits: schemas.SearchHits }),
  GetDependenciesResponse: schemas.DependencyGraph,
  GetOverviewResponse: schemas.Overview,
  StatusGroup: schemas.StatusGroup,
  Synced: position,
  Progress: position,
  Compacted: schemas.Compacted.omit({ revision: true }),

  StatusResponse: schemas.ClusterStatus,
  HealthResponse: schemas.HealthReport,
  WatchersResponse: z.object({ watchers: schemas.Watchers }),
  FiguresResponse: schemas.FigureHistory,
  WhoAmIResponse: schemas.Identity,

  InviteMemberResponse: schemas.Invitation,
  ListInvitationsResponse: schemas.Invitations,
  CreateTokenResponse: schemas.CreatedToken,
  CreateLimitedTokenResponse: z.object({ token: schemas.CreatedToken }),
  ListTokensResponse: schemas.Tokens,
  GetTokenHistoryResponse: schemas.TokenHistory,
  GetAuditResponse: schemas.Audit,

  ClaimResponse: claim,
  RenewClaimResponse: claim,
  AwaitClaimResponse: claim,
  ReleaseClaimResponse: schemas.ReleaseResult,
  RevokeLockResponse: z.object({ lock: schemas.Lock }),
  ListLocksResponse: schemas.Locks,

  OpenSourceResponse: schemas.OpenedSource,
  ChangeSourceResponse: schemas.SourceChangeResult,
  DeleteSourceResponse: schemas.SourceDeletion,
  ListSourcesResponse: schemas.Sources,
};

/** The name in the schema of each field that has another name in its message. Give a new field one name in both. */
const renamed: Readonly<Record<string, string>> = {
  'DependencyEdge.source': 'from',
  'DependencyEdge.target': 'to',
  'GetHistoryResponse.begins_after_revision': 'begins_after',
  'GetHistoryResponse.next_before_revision': 'next',
  'GetHistoryResponse.interval': 'interval_seconds',
  'FiguresResponse.interval': 'interval_seconds',
  'HealthResponse.uptime': 'uptime_seconds',
  'Member.uptime': 'uptime_seconds',
  'ListLocksResponse.next_cursor': 'next',
};

/** The response of a read has these fields, which REST sends as headers. */
const readFields = ['revision', 'leader', 'staleness', 'copy_age', 'filtered', 'visibility'];

export interface FieldPair {
  /** The names of the message and of the field, such as `Explanation.facts`. */
  readonly path: string;
  readonly inMessage: protobuf.Field | undefined;
  readonly inSchema: Field | undefined;
}

/** @param roots the schema of each message at which the search begins */
export function pairFields(roots = schemaOfMessage, root: protobuf.Root = protocol): FieldPair[] {
  function pair(message: protobuf.Type, schema: z.ZodType): FieldPair[] {
    const fields = listFields(schema);
    const isRead = 'staleness' in message.fields;
    const pairs = message.fieldsArray
      .filter(({ name }) => !(isRead && readFields.includes(name)))
      .map((field): FieldPair => {
        const path = `${message.name}.${field.name}`;
        const inSchema = fields.find(({ name }) => name === (renamed[path] ?? field.name));
        return { path, inMessage: field, inSchema };
      });
    const unpaired = fields
      .filter((field) => !pairs.some(({ inSchema }) => inSchema === field))
      .map((inSchema) => ({ path: `${message.name}.${inSchema.name}`, inMessage: undefined, inSchema }));
    return [...pairs, ...unpaired, ...pairs.flatMap(pairInside)];
  }

  function pairInside({ inMessage, inSchema }: FieldPair): FieldPair[] {
    const message = inMessage?.resolvedType;
    const schema = inSchema && (entryOf(inSchema.schema) ?? inSchema).schema;
    if (!(message instanceof protobuf.Type) || !(schema instanceof z.ZodObject)) return [];
    return message.fullName.startsWith('.google.') || message.name in roots ? [] : pair(message, schema);
  }

  root.resolveAll();
  return Object.entries(roots).flatMap(([name, schema]) => pair(root.lookupType(`manifest.v1.${name}`), schema));
}

/** Returns whether a decoder can tell that a field was not set. Otherwise it gets an empty list, an empty text, 0 or false. */
export function canBeUnset({ repeated, map, hasPresence, resolvedType }: protobuf.Field): boolean {
  return !repeated && !map && (Boolean(hasPresence) || resolvedType !== null);
}
