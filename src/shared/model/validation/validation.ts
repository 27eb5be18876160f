import type { z } from 'zod';
import { mergePatch } from '../../base/merge-patch.ts';
import { asSparse, objectOf } from '../../base/sparse-objects.ts';
import { completeChecks, hostedChecks, storedParts } from '../checks/check-schemas.ts';
import { isProbed } from '../checks/checks.ts';
import { isLaterStep } from '../drains/runs.ts';
import { isEnvironment, longName } from '../environment-names.ts';
import { type ErrorCode, invalidField, RegistryError } from '../errors.ts';
import { completeTtl, maxTtlSeconds, type TtlPolicy } from '../lease-times.ts';
import type {
  Deregistration,
  HeartbeatFailure,
  HeartbeatTarget,
  InstanceUpdate,
  MaintenanceUpdate,
  Metadata,
  Registration,
  RegistrationBody,
  Resignation,
} from '../records.ts';
import {
  clientFields,
  fields,
  fixedFields,
  isPlain,
  operatorFields,
  optionalStoredFields,
  updatableFields,
} from '../stored/fields.ts';
import { withText, written } from '../stored/logged-registration.ts';
import { checkInterface } from './interfaces.ts';
import { checkJson, shortened } from './json-values.ts';
import {
  deregistrationBody,
  instanceId,
  isInstanceId,
  isName,
  isTag,
  leaderTokenProblem,
  maintenanceBody,
  maxDescriptionCharacters,
  registrationBody,
  resignationBody,
  serviceName,
  targetBody,
  updateBody,
} from './registration-schemas.ts';
import { safeParse } from './safe-parse.ts';
import { questionFor } from './suggestions.ts';

/** The size limit of a registration, measured as JSON in UTF-8. */
export const maxRecordBytes = 10 * 1024;

/**
 * The size limit of a registration through Consul's API. It is higher because some clients put a description of their
 * whole API into tags.
 */
const maxCompatBytes = 64 * 1024;

/**
 * A registration can have this many interfaces, this many tags and this many dependencies. Each value has an index
 * entry, and a registration updates all its entries without a pause. Longer lists that earlier releases wrote to the
 * log are still applied.
 */
export const maxIndexedValues = 256;

/** @throws RegistryError `validation_error` with the field */
export function parseMaintenance(input: unknown): MaintenanceUpdate {
  checkJson(input);
  const update = parseWith(maintenanceBody, input, 'validation_error');
  checkRun(update);
  if (update.draining !== undefined || update.weight !== undefined) return withoutEmptyReason(update);
  throw invalidField('draining', 'Set draining, weight or both, such as {"draining": true}.');
}

/** @throws RegistryError `validation_error` with the field */
export function parseDeregistration(input: unknown): Deregistration {
  if (isPlainTarget(input)) return input;
  checkJson(input);
  return withoutEmptyReason(parseWith(deregistrationBody, input, 'validation_error'));
}

/** @throws RegistryError `validation_error` with the field */
export function parseResignation(input: unknown): Resignation {
  checkJson(input);
  const resignation = parseWith(resignationBody, input, 'validation_error');
  const { leader_token, lease_id, stopped } = resignation;
  if (lease_id === undefined && leader_token === undefined) {
    const message = `leader_token is required: it ${leaderTokenProblem}.`;
    throw invalidField('leader_token', message);
  }
  if (lease_id !== undefined && (leader_token !== undefined || !stopped)) {
    const message = 'lease_id needs stopped: true, and replaces leader_token. Send only one of the two.';
    throw invalidField('lease_id', message, lease_id);
  }
  return resignation;
}

/** An empty reason counts as no reason, because gRPC cannot tell the two apart. */
function withoutEmptyReason<T extends Pick<Deregistration, 'reason'>>({ reason, ...write }: T): T {
  return (reason ? { ...write, reason } : write) as T;
}

/**
 * Validates a registration, and fills in the defaults.
 * @param makeId makes an instance id for a registration without one
 * @throws RegistryError `validation_error`, `invalid_version` or `payload_too_large`, with the field
 */
export function parseRegistration(input: unknown, policy: TtlPolicy, makeId: (name: string) => string): Registration {
  const body = readRegistrationBody(input);
  const ttl = completeTtl(body.ttl ?? {}, policy);
  const checks = body.checks?.length ? completeChecks(body.checks, body.interfaces, ttl) : undefined;
  return completed(body, { id: body.id ?? makeId(body.name), ttl, checks });
}

/**
 * Returns the registration with the JSON text attached that the log will store.
 * @throws RegistryError `payload_too_large`
 */
export function sealed(registration: Registration): Registration {
  const json = written(registration);
  checkSize(json, registration);
  return withText(registration, json);
}

/** The fields that an update cannot change, each with the advice that its error message gives. */
const changedElsewhere: readonly (readonly [field: string, advice: string])[] = [
  ...fixedFields.map(
    (field) =>
      [field, `To change ${fields[field].type === 'array' ? 'them' : 'it'}, register the instance again.`] as const,
  ),
  ...operatorFields.map((field) => [field, 'Change the maintenance of the instance instead.'] as const),
];

/** @throws RegistryError `validation_error` with the field */
export function parseUpdate(input: unknown): InstanceUpdate {
  checkJson(input);
  const update = parseWith(updateBody, input, 'validation_error');
  // A body with a `revision` is a record that the client read and sent back, so these fields are ignored in it.
  for (const [field, advice] of 'revision' in update ? [] : changedElsewhere) {
    if (!(field in update)) continue;
    throw invalidField(field, `${field} cannot be updated. ${advice}`);
  }
  // The fields are taken from the input, because the schema's copies are not sparse objects (see `sparse-objects.ts`).
  return picked(input as InstanceUpdate, ['name', 'id', 'lease_id', ...updatableFields]);
}

/**
 * Applies an update to a registration as a JSON merge patch.
 * @throws RegistryError if the result is not a valid registration
 */
export function updated(before: Registration, update: InstanceUpdate): Registration {
  const own = picked(before, ['name', 'id', ...updatableFields]);
  const body = readRegistrationBody(mergePatch(own, picked(update, updatableFields)));
  const kept = optionalStoredFields.filter((field) => !fields[field].isUpdatable);
  return completed(body, { ...picked(before, kept), id: before.id, ttl: before.ttl });
}

/** Copies these fields of an object, except those that are `undefined`. */
function picked<T, Name extends keyof T>(object: T, names: readonly Name[]): Pick<T, Name> {
  const copy = {} as Pick<T, Name>;
  for (const name of names) if (object[name] !== undefined) copy[name] = object[name];
  return copy;
}

/** @param settled the values that do not come from the body. They replace those of the body */
function completed(
  body: RegistrationBody,
  settled: Pick<Registration, 'id' | 'ttl'> & Partial<Registration>,
): Registration {
  const registration = plainRegistrationOf(body, settled.id, settled.ttl);
  for (const field of optionalStoredFields) {
    const value = settled[field] ?? (body as Partial<Registration>)[field];
    if (!isDefault(value)) Object.assign(registration, { [field]: value });
  }
  checkCandidacy(registration);
  return sealed(registration);
}

/**
 * Returns the fields that every registration has, in the form in which the log stores them.
 * @param body a body that has passed its schema
 * @throws RegistryError `validation_error` if a list is too long
 */
export function plainRegistrationOf(
  body: Pick<RegistrationBody, 'name' | 'version' | 'interfaces'> & { readonly metadata?: Metadata | undefined },
  id: string,
  ttl: Registration['ttl'],
): Registration {
  checkCount('interfaces', Object.keys(body.interfaces));
  checkCount('metadata.tags', body.metadata?.tags);
  checkCount('metadata.dependencies', body.metadata?.dependencies);
  return {
    name: body.name,
    id,
    version: body.version,
    // The interfaces are sorted, so that equal registrations have the same JSON text.
    interfaces: objectOf(Object.entries(body.interfaces).sort(([a], [b]) => (a < b ? -1 : 1))),
    metadata: withoutRepeats(body.metadata ?? {}),
    ttl,
  };
}

/** A handover waits for a time that counts from the last heartbeat, so it protects only a candidate that sends them. */
function checkCandidacy({ candidate, confirms_handover, permanent, checks }: Registration): void {
  if (!confirms_handover) return;
  const invalid = (problem: string): RegistryError =>
    invalidField('confirms_handover', `confirms_handover ${problem}, or omit confirms_handover.`);
  if (!candidate) throw invalid('applies only to a candidate. Set candidate to true');
  if (permanent) throw invalid('needs heartbeats, which a permanent instance does not send. Omit permanent');
  if (checks?.every(isProbed)) throw invalid('needs heartbeats. Add a check of the type ttl to the other checks');
}

/** An optional field with its default value is not stored, so it needs no feature level. */
function isDefault(value: unknown): boolean {
  if (typeof value === 'object' && value !== null) return Object.keys(value).length === 0;
  return value === undefined || value === false;
}

/**
 * Validates a complete registration that another member has parsed, and its JSON text, which snapshots will store. Its
 * lease times may lie outside this member's own policy.
 * @throws RegistryError naming the field, if `parseRegistration` could not have produced it under any policy
 */
export function checkRegistration(registration: Registration, json: string): void {
  // Comparing the texts also finds what `JSON.parse` hides: unknown fields, duplicate fields and rounded numbers.
  if (json !== written(registration)) {
    throw new RegistryError('validation_error', 'The registration has unknown fields or another order of fields.');
  }
  checkSize(json, registration);
  checkRegistrationValues(registration);
}

/** Does the part of `checkRegistration` that does not need the JSON text. */
export function checkRegistrationValues(registration: Registration): void {
  const environment = registration.metadata?.environment;
  if (longName(environment) !== environment) {
    const field = 'metadata.environment';
    throw invalidField(field, `${field} must be stored with its long name.`);
  }
  if (isPlain(registration)) readRegistrationBody(registration);
  else {
    const sent = picked(registration, clientFields);
    const isHosted = registration.compat?.consul?.hosted !== undefined;
    if (isHosted) parseWith(hostedChecks, registration.checks, 'validation_error');
    readRegistrationBody(isHosted ? { ...sent, checks: [] } : sent);
    checkStoredParts(registration);
    checkCandidacy(registration);
  }
  const { heartbeat_interval, unhealthy_after, remove_after } = registration.ttl;
  if (
    !(0 < heartbeat_interval && heartbeat_interval < unhealthy_after && unhealthy_after < remove_after) ||
    remove_after > maxTtlSeconds
  ) {
    throw invalidField('ttl', 'ttl must have three ascending lease times.');
  }
}

function checkStoredParts(registration: Registration): void {
  const { checks = [], interfaces, ttl, permanent, origin, compat } = registration;
  parseWith(storedParts, registration, 'validation_error');
  const isComplete = JSON.stringify(checks) === JSON.stringify(completeChecks(checks, interfaces, ttl));
  const isWhole = compat === undefined || (permanent && compat.consul.checks.length === checks.length);
  if (isComplete && isWhole && checks.some(isProbed) === (origin !== undefined)) return;
  throw invalidField('checks', 'The checks of the registration are incomplete.');
}

function checkCount(field: string, { length }: readonly string[] = []): void {
  if (length <= maxIndexedValues) return;
  throw invalidField(field, `${field} has ${length} values. Use at most ${maxIndexedValues}.`);
}

/**
 * @param slack the factor by which the text may exceed the size limit
 * @throws RegistryError `payload_too_large`
 */
export function checkSize(json: string, { compat }: Pick<Registration, 'compat'>, slack = 1): void {
  const sizeBytes = Buffer.byteLength(json);
  const limitBytes = compat ? maxCompatBytes : maxRecordBytes;
  if (sizeBytes <= slack * limitBytes) return;
  throw new RegistryError(
    'payload_too_large',
    `The record has ${sizeBytes} bytes as JSON. The limit is ${limitBytes}. Shorten its metadata.`,
    { field: 'metadata', details: { size_bytes: sizeBytes, limit_bytes: limitBytes } },
  );
}

/** Validates like `parseRegistrationBody`, but may return `input` itself instead of a copy. */
function readRegistrationBody(input: unknown): RegistrationBody {
  checkJson(input);
  if (isPlainRegistration(input)) return input;
  // The size is checked first, because the schema collects all mistakes, which can take over 100 ms for a long list.
  // Twice the limit is allowed here, because a record that a client sends back has more fields than are stored.
  checkSize(JSON.stringify(input) ?? '', {}, 2);
  return parseWith(registrationBody, input, 'validation_error');
}

/** A fast check that accepts most valid registrations, so that they skip the much slower schema `registrationBody`. */
function isPlainRegistration(input: unknown): input is RegistrationBody {
  if (typeof input !== 'object' || input === null) return false;
  for (const key of Object.keys(input)) if (!plainFields.has(key)) return false;
  const body = input as Partial<Record<keyof RegistrationBody, unknown>>;
  const { name, id, version, interfaces, metadata, ttl, lease_id } = body;
  return (
    isName(name) &&
    (id === undefined || isInstanceId(id)) &&
    (lease_id === undefined || isLeaseId(lease_id)) &&
    typeof version === 'string' &&
    plainVersion.test(version) &&
    (metadata === undefined || hasOnly(metadata, isPlainMetadata)) &&
    (ttl === undefined || hasOnly(ttl, isPlainTime)) &&
    hasOnly(interfaces, isPlainInterface) &&
    Object.keys(interfaces).length > 0
  );
}

/** A registration with any other field takes the slower way through the schema. */
const plainFields: ReadonlySet<string> = new Set([
  'name',
  'id',
  'version',
  'interfaces',
  'metadata',
  'ttl',
  'lease_id',
] satisfies (keyof RegistrationBody)[]);

/** Matches a version that has no pre-release or build suffix, and whose numbers are small enough for `semver`. */
const plainVersion = /^(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})$/;

function hasOnly(value: unknown, isAllowed: (key: string, value: unknown) => boolean): value is object {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return false;
  const values = value as Record<string, unknown>;
  for (const key of Object.keys(values)) if (!isAllowed(key, values[key])) return false;
  return true;
}

function isPlainInterface(type: string, address: unknown): boolean {
  return type !== '' && typeof address === 'string' && address !== '' && checkInterface(type, address) === null;
}

function isPlainMetadata(key: string, value: unknown): boolean {
  switch (key) {
    case 'description':
      return typeof value === 'string' && value.length <= maxDescriptionCharacters;
    case 'dependencies':
      return Array.isArray(value) && value.every(isName);
    case 'tags':
      return Array.isArray(value) && value.every(isTag);
    case 'environment':
      return isEnvironment(value);
    case 'region':
    case 'owner':
      return typeof value === 'string';
    case 'mcp_headers':
      return false;
    default:
      return true;
  }
}

function isPlainTime(key: string, value: unknown): boolean {
  return (
    (key === 'heartbeat_interval' || key === 'unhealthy_after' || key === 'remove_after') && Number.isFinite(value)
  );
}

/**
 * Validates a registration without filling in defaults. Clients use this, because they do not know the cluster's lease
 * times.
 * @throws RegistryError `validation_error` or `invalid_version`, with the field
 */
export function parseRegistrationBody(input: unknown): RegistrationBody {
  checkJson(input);
  return parseWith(registrationBody, input, 'validation_error');
}

/** @throws RegistryError `validation_error` with the field */
export function parseHeartbeatTarget(input: unknown): HeartbeatTarget {
  if (isPlainTarget(input)) return input;
  checkJson(input);
  return parseWith(targetBody, input, 'validation_error');
}

/**
 * A fast check for what the schema `targetBody` accepts unchanged. Heartbeats are by far the most frequent requests,
 * and nearly all are valid, so the schema runs only to explain a mistake.
 */
function isPlainTarget(input: unknown): input is HeartbeatTarget {
  if (typeof input !== 'object' || input === null) return false;
  const { name, id, lease_id } = input as Partial<Record<keyof HeartbeatTarget, unknown>>;
  if (!isName(name) || !isInstanceId(id)) return false;
  if (Object.keys(input).length !== ('lease_id' in input ? 3 : 2)) return false;
  return lease_id === undefined || isLeaseId(lease_id);
}

function isLeaseId(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0;
}

/**
 * Separates the valid heartbeats of a batch from the malformed ones, which must not prevent the renewal of the others.
 * All malformed heartbeats get the same message, because the schema would take 0.2 s to explain thousands of them.
 */
export function parseHeartbeatTargets(inputs: readonly unknown[]) {
  const targets: HeartbeatTarget[] = [];
  const malformed: HeartbeatFailure[] = [];
  inputs.forEach((input, position) => {
    if (isPlainTarget(input)) targets.push(input);
    else malformed.push(malformedHeartbeat(input, position));
  });
  return { targets, malformed };
}

function malformedHeartbeat(input: unknown, position: number): HeartbeatFailure {
  const { name, id } = (input ?? {}) as Record<string, unknown>;
  const message = `instances[${position}] must have a valid name and id. It can have a lease_id, and no other fields.`;
  const textOf = (value: unknown) => (typeof value === 'string' ? value : '');
  return { name: textOf(name), id: textOf(id), error: 'validation_error', message };
}

/** @throws RegistryError `validation_error` naming `field` */
export function parseName(value: unknown, field = 'name'): string {
  return isName(value) ? value : parseWith(serviceName, value, 'validation_error', field);
}

/** @throws RegistryError `validation_error` naming `field` */
export function parseInstanceId(value: unknown, field = 'id'): string {
  return isInstanceId(value) ? value : parseWith(instanceId, value, 'validation_error', field);
}

/** Validates the input with a schema, and throws the first problem as a `RegistryError`. */
export function parseWith<T>(schema: z.ZodType<T>, input: unknown, code: ErrorCode, root = ''): T {
  const parsed = safeParse(schema, input, { reportInput: true });
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  if (!issue) throw new RegistryError(code, 'The request is not valid.');
  const unknownKey = issue.code === 'unrecognized_keys' ? issue.keys[0] : undefined;
  const path = [...(root ? [root] : []), ...issue.path.map(String), ...(unknownKey === undefined ? [] : [unknownKey])];
  const field = path.join('.');
  const special = issue.code === 'custom' ? (issue.params?.code as ErrorCode | undefined) : undefined;
  const missing = issue.input === undefined && unknownKey === undefined && issue.code === 'invalid_type';
  const acceptsMetadata = issue.path.length === 0 && 'shape' in schema && 'metadata' in Object(schema.shape);
  const problem =
    unknownKey !== undefined
      ? `is not a known field; omit it, or ${acceptsMetadata ? 'put it under metadata' : 'check its spelling'}`
      : missing
        ? `is required: it ${issue.message}`
        : issue.message;
  const question = questionFor(field, issue.input, code !== 'validation_error');
  throw new RegistryError(special ?? code, `${field || 'The body'} ${problem}.${question}`, {
    field: field || undefined,
    value: unknownKey === undefined ? shortened(issue.input) : undefined,
  });
}

/** Removes duplicate tags and dependencies. */
function withoutRepeats(given: Metadata): Metadata {
  if ([given.tags, given.dependencies].every((list = []) => list.every((each, at) => list.indexOf(each) === at)))
    return asSparse(given);
  const metadata = objectOf(Object.entries(given));
  if (given.tags) metadata.tags = [...new Set(given.tags)];
  if (given.dependencies) metadata.dependencies = [...new Set(given.dependencies)];
  return metadata as Metadata;
}

/** @throws RegistryError `validation_error` if a run does not fit the other fields of its request */
export function checkRun({ run, restart, draining, weight }: Omit<MaintenanceUpdate, 'name' | 'id'>): void {
  if (!run) return;
  const wrong = (message: string): RegistryError => invalidField('run', message);
  if (!restart) throw wrong('A run belongs to a restart. Add "restart": true, or omit run.');
  if (weight !== undefined) throw wrong('A run cannot change the weight. Set the weight in another request.');
  if (run.step === 'cancel' && draining) throw wrong('The step "cancel" ends the drain. Set "draining": false.');
  if (isLaterStep(run) && !draining) throw wrong(`The step "${run.step}" keeps the drain. Set "draining": true.`);
}
