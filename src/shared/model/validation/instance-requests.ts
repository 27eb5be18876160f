/** Parses the requests in which clients register, update, renew and deregister instances. */

import { mergePatch } from '../../base/merge-patch.ts';
import { asSparse, objectOf } from '../../base/sparse-objects.ts';
import { completeChecks } from '../../replicated/checks/check-schemas.ts';
import { invalidField } from '../../replicated/errors.ts';
import type {
  Deregistration,
  HeartbeatTarget,
  InstanceUpdate,
  Metadata,
  Registration,
  RegistrationBody,
} from '../../replicated/records.ts';
import {
  fields,
  fixedFields,
  operatorFields,
  optionalStoredFields,
  updatableFields,
} from '../../replicated/stored/fields.ts';
import { checkJson } from '../../replicated/validation/json-values.ts';
import {
  deregistrationBody,
  instanceId,
  isInstanceId,
  isName,
  registrationBody,
  serviceName,
  updateBody,
} from '../../replicated/validation/registration-schemas.ts';
import {
  checkCandidacy,
  isPlainTarget,
  parseWith,
  picked,
  readRegistrationBody,
  sealed,
  withoutEmptyReason,
} from '../../replicated/validation/validation.ts';
import { completeTtl, type TtlPolicy } from '../lease-times.ts';
import type { HeartbeatFailure } from '../results.ts';

/**
 * A registration can have this many interfaces, this many tags and this many dependencies. Each value has an index
 * entry, and a registration updates all its entries without a pause. Longer lists that earlier releases wrote to the
 * log are still applied.
 */
export const maxIndexedValues = 256;

/** @throws RegistryError `validation_error` with the field */
export function parseDeregistration(input: unknown): Deregistration {
  if (isPlainTarget(input)) return input;
  checkJson(input);
  return withoutEmptyReason(parseWith(deregistrationBody, input, 'validation_error'));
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

/** An optional field with its default value is not stored, so it needs no feature level. */
function isDefault(value: unknown): boolean {
  if (typeof value === 'object' && value !== null) return Object.keys(value).length === 0;
  return value === undefined || value === false;
}

function checkCount(field: string, { length }: readonly string[] = []): void {
  if (length <= maxIndexedValues) return;
  throw invalidField(field, `${field} has ${length} values. Use at most ${maxIndexedValues}.`);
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

/** Removes duplicate tags and dependencies. */
function withoutRepeats(given: Metadata): Metadata {
  if ([given.tags, given.dependencies].every((list = []) => list.every((each, at) => list.indexOf(each) === at)))
    return asSparse(given);
  const metadata = objectOf(Object.entries(given));
  if (given.tags) metadata.tags = [...new Set(given.tags)];
  if (given.dependencies) metadata.dependencies = [...new Set(given.dependencies)];
  return metadata as Metadata;
}
