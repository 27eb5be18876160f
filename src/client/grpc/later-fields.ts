/**
 * Protobuf skips the fields that the receiver does not know. An older member would therefore carry out a request without its
 * newer fields, and register an instance without its checks, for example. So before the client sends such a field, it asks
 * the member for its schema (`member-schema.ts`). A field that is added to the protobuf files needs no change here.
 */
import protobuf from 'protobufjs';
import { memoize } from '../../shared/base/memoize.ts';
import { invalidField, type RegistryError } from '../../shared/replicated/errors.ts';

/**
 * The number of fields that each message of a request has in the oldest release that serves the request. Every member
 * knows the fields with these numbers. Never raise a number.
 */
const fieldsInEveryRelease: Readonly<Record<string, number>> = {
  AwaitClaimRequest: 4,
  ChangeSourceRequest: 6,
  ClaimRequest: 6,
  ConsulService: 8,
  ConsulWeights: 2,
  DelayedLease: 5,
  DeleteSourceRequest: 1,
  DeregisterRequest: 3,
  ExpectRequest: 3,
  ExtendLeasesRequest: 1,
  Filter: 10,
  FindCapabilitiesRequest: 4,
  GetCatalogRequest: 6,
  GetDependenciesRequest: 1,
  GetHistoryRequest: 10,
  GetOverviewRequest: 3,
  GetServiceRequest: 5,
  GetServicesRequest: 2,
  HeartbeatRequest: 3,
  HeartbeatsRequest: 1,
  InstanceCalls: 6,
  ListLocksRequest: 5,
  ListServicesRequest: 7,
  ListSourcesRequest: 1,
  OpenSourceRequest: 8,
  RegisterRequest: 7,
  ReleaseClaimRequest: 2,
  RenewClaimRequest: 2,
  ReportCallsRequest: 2,
  ReportingCaller: 3,
  RevokeLockRequest: 2,
  SearchRequest: 3,
  ServiceLookup: 2,
  SetGuardedMaintenanceRequest: 8,
  SetMaintenanceRequest: 4,
  SetNodeMaintenanceRequest: 6,
  SourceInstance: 9,
  SourceRemoval: 2,
  StatusRequest: 1,
  Ttl: 3,
  UpdateRequest: 6,
  WatchRequest: 4,
  WatchersRequest: 1,
  WhyRequest: 4,
};

/**
 * An older member may skip these later fields, because the request still does what matters: the history lacks a reason,
 * the result lacks events that the member does not record anyway, a watch gets single events instead of groups, or a
 * drain that the member never refuses is not forced.
 */
const optionalFields: ReadonlySet<string> = new Set([
  'DeregisterRequest.reason',
  'GetHistoryRequest.cluster_events',
  'SetMaintenanceRequest.force',
  'SetMaintenanceRequest.reason',
  'WatchRequest.cluster_events',
  'WatchRequest.grouped',
]);

/** A field that a request sets, and that some release does not know. */
export interface LaterField {
  /** The place in the request, such as `checks.0.interval`. */
  readonly path: string;
  /** The result of `fieldKey`. */
  readonly key: string;
}

/** Identifies a field across releases. @param message a full name, such as `.manifest.v1.Check` */
export function fieldKey(message: string, number: number): string {
  return `${message} ${number}`;
}

/** Returns the later fields that a request sets, each before the fields inside it. */
export function laterFieldsIn(type: protobuf.Type, message: unknown, prefix = ''): LaterField[] {
  const found: LaterField[] = [];
  for (const field of fieldsToVisit(type)) {
    const value: unknown = Object(message)[field.name];
    // An older member does the right thing if it skips a flag that is off, or an empty list.
    if (value === undefined || value === null || value === false || Object(value).length === 0) continue;
    const path = prefix + field.name;
    if (isLater(type, field)) found.push({ path, key: fieldKey(type.fullName, field.id) });
    const inner = messageTypeOf(field);
    if (!inner) continue;
    if (!field.repeated && !field.map) found.push(...laterFieldsIn(inner, value, `${path}.`));
    else for (const [at, item] of Object.entries(value)) found.push(...laterFieldsIn(inner, item, `${path}.${at}.`));
  }
  return found;
}

/** REST reports the same code and field for a field that the member does not know. */
export function unknownFieldError({ path }: LaterField, address: string): RegistryError {
  const message = `${path} is not a known field at ${address}, which runs an older release. Upgrade the members, or omit the field.`;
  return invalidField(path, message);
}

/** The fields that are later or contain a later field. Most requests have none, so heartbeats and lookups cost nothing here. */
const fieldsToVisit = memoize(new Map(), (type: protobuf.Type): readonly protobuf.Field[] =>
  type.fieldsArray.filter((field) => {
    const inner = messageTypeOf(field);
    return isLater(type, field) || (inner !== null && fieldsToVisit(inner).length > 0);
  }),
);

function isLater({ name }: protobuf.Type, field: protobuf.Field): boolean {
  return field.id > (fieldsInEveryRelease[name] ?? 0) && !optionalFields.has(`${name}.${field.name}`);
}

/** The well-known types of protobuf, such as Struct, never change. */
function messageTypeOf({ resolvedType }: protobuf.Field): protobuf.Type | null {
  return resolvedType instanceof protobuf.Type && !resolvedType.fullName.startsWith('.google.') ? resolvedType : null;
}
