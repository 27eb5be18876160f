/**
 * Validates the registrations, drains and heartbeats that may enter the log. `model/validation/instance-requests.ts`
 * parses the requests of clients with these rules.
 */

import type { z } from 'zod';
import { completeChecks, hostedChecks, storedParts } from '../checks/check-schemas.ts';
import { isProbed } from '../checks/checks.ts';
import { isLaterStep } from '../drains/runs.ts';
import { isEnvironment, longName } from '../environment-names.ts';
import { type ErrorCode, invalidField, RegistryError } from '../errors.ts';
import {
  type Deregistration,
  type HeartbeatTarget,
  type MaintenanceUpdate,
  maxTtlSeconds,
  type Registration,
  type RegistrationBody,
  type Resignation,
} from '../records.ts';
import { clientFields, isPlain } from '../stored/fields.ts';
import { withText, written } from '../stored/logged-registration.ts';
import { checkInterface } from './interfaces.ts';
import { checkJson, shortened } from './json-values.ts';
import {
  isInstanceId,
  isName,
  isTag,
  leaderTokenProblem,
  maintenanceBody,
  maxDescriptionCharacters,
  metadata as metadataSchema,
  registrationBody,
  resignationBody,
  targetBody,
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

/** @throws RegistryError `validation_error` with the field */
export function parseMaintenance(input: unknown): MaintenanceUpdate {
  checkJson(input);
  const update = parseWith(maintenanceBody, input, 'validation_error');
  checkRun(update);
  if (update.draining !== undefined || update.weight !== undefined) return withoutEmptyReason(update);
  throw invalidField('draining', 'Set draining, weight or both, such as {"draining": true}.');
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
export function withoutEmptyReason<T extends Pick<Deregistration, 'reason'>>({ reason, ...write }: T): T {
  return (reason ? { ...write, reason } : write) as T;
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

/** Copies these fields of an object, except those that are `undefined`. */
export function picked<T, Name extends keyof T>(object: T, names: readonly Name[]): Pick<T, Name> {
  const copy = {} as Pick<T, Name>;
  for (const name of names) if (object[name] !== undefined) copy[name] = object[name];
  return copy;
}

/** A handover waits for a time that counts from the last heartbeat, so it protects only a candidate that sends them. */
export function checkCandidacy({ candidate, confirms_handover, permanent, checks }: Registration): void {
  if (!confirms_handover) return;
  const invalid = (problem: string): RegistryError =>
    invalidField('confirms_handover', `confirms_handover ${problem}, or omit confirms_handover.`);
  if (!candidate) throw invalid('applies only to a candidate. Set candidate to true');
  if (permanent) throw invalid('needs heartbeats, which a permanent instance does not send. Omit permanent');
  if (checks?.every(isProbed)) throw invalid('needs heartbeats. Add a check of the type ttl to the other checks');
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
export function readRegistrationBody(input: unknown): RegistrationBody {
  checkJson(input);
  if (isPlainRegistration(input)) {
    // The schema orders the keys of the metadata. A permanent instance keeps its lease only if its JSON text stays the same.
    return input.permanent && input.metadata
      ? ({ ...input, metadata: metadataSchema.parse(input.metadata) } as RegistrationBody)
      : input;
  }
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
  const { name, id, version, interfaces, metadata, ttl, lease_id, permanent, checks } = body;
  return (
    isName(name) &&
    (id === undefined || isInstanceId(id)) &&
    (lease_id === undefined || isLeaseId(lease_id)) &&
    (permanent === undefined || permanent === true) &&
    (checks === undefined || (Array.isArray(checks) && checks.length === 0)) &&
    typeof version === 'string' &&
    plainVersion.test(version) &&
    (metadata === undefined || hasOnly(metadata, isPlainMetadata)) &&
    (ttl === undefined || hasOnly(ttl, isPlainTime)) &&
    hasPlainAddresses(interfaces) &&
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
  'permanent',
  'checks',
] satisfies (keyof RegistrationBody)[]);

/** Matches a version that has no pre-release or build suffix, and whose numbers are small enough for `semver`. */
const plainVersion = /^(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})$/;

function hasOnly(value: unknown, isAllowed: (key: string, value: unknown) => boolean): value is object {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return false;
  const values = value as Record<string, unknown>;
  for (const key of Object.keys(values)) if (!isAllowed(key, values[key])) return false;
  return true;
}

export function hasPlainAddresses(interfaces: unknown): interfaces is object {
  return hasOnly(interfaces, isPlainInterface);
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
export function isPlainTarget(input: unknown): input is HeartbeatTarget {
  if (typeof input !== 'object' || input === null) return false;
  const { name, id, lease_id } = input as Partial<Record<keyof HeartbeatTarget, unknown>>;
  if (!isName(name) || !isInstanceId(id)) return false;
  if (Object.keys(input).length !== ('lease_id' in input ? 3 : 2)) return false;
  return lease_id === undefined || isLeaseId(lease_id);
}

function isLeaseId(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0;
}

/** An error does not repeat the value of these fields, because a secret in them can have any form. */
const mayHoldSecret = /^checks(\.\d+(\.(target|body|headers).*)?)?$/s;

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
    value: unknownKey === undefined && !mayHoldSecret.test(field) ? shortened(issue.input) : undefined,
  });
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
