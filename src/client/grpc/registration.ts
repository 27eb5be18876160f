import { schema } from '../../shared/grpc-messages/schema.ts';
import { toUpdateRequest, type UpdateRequest } from '../../shared/grpc-messages/update-messages.ts';
import type { RestartRun } from '../../shared/replicated/drains/runs.ts';
import { invalidField } from '../../shared/replicated/errors.ts';
import type { Expectation } from '../../shared/replicated/expectation.ts';
import type {
  InstanceRecord,
  InstanceUpdate,
  MaintenanceUpdate,
  NodeMaintenanceUpdate,
  RegistrationBody,
  RegistrationResult,
} from '../../shared/replicated/records.ts';
import { type Field, fields, updatableFields } from '../../shared/replicated/stored/fields.ts';

/**
 * The type of each field. Fields that only the registry sets are ignored, so that a program can send back a record that
 * it has read.
 */
const typeOf: Readonly<Record<string, Field['type'] | 'ignored'>> = {
  ...Object.fromEntries(
    Object.entries(fields).flatMap(([name, { type, setBy }]) =>
      setBy === 'member' ? [] : [[name, setBy === 'client' ? type : 'ignored']],
    ),
  ),
  ...({ heartbeat_interval: 'ignored', heartbeat_timeout: 'ignored', warnings: 'ignored' } satisfies Record<
    Exclude<keyof RegistrationResult, keyof InstanceRecord | 'created'>,
    'ignored'
  >),
};

const kindOfProtobufType: Readonly<Record<string, string>> = {
  string: 'string',
  bool: 'boolean',
  int32: 'integer',
  'google.protobuf.Duration': 'number',
  'google.protobuf.Timestamp': 'string',
  'google.protobuf.Struct': 'object',
};

/** The types come from the protobuf file, so that a new field of a check needs no change here. */
const typeInCheck: ReadonlyMap<string, string> = new Map(
  schema.lookupType('manifest.v1.Check').fieldsArray.map(({ name, type }) => [name, kindOfProtobufType[type] ?? type]),
);

const ttlFields = ['heartbeat_interval', 'unhealthy_after', 'remove_after'];

/**
 * Checks the names and types of the fields. Protobuf omits unknown fields and converts values of another type, so the
 * registry would not see such a mistake.
 * @throws RegistryError `validation_error` with the field
 */
export function checkRegistration(registration: unknown): RegistrationBody {
  if (typeof registration !== 'object' || registration === null)
    throw invalidField(undefined, 'The registration must be an object.');
  for (const [field, value] of Object.entries(registration)) {
    if (!Object.hasOwn(typeOf, field)) {
      throw invalidField(field, `${field} is not a known field; omit it, or put it under metadata.`);
    }
    checkType(field, value);
  }
  const { interfaces = {}, ttl = {}, checks = [] } = registration as Partial<RegistrationBody>;
  for (const [position, check] of checks.entries()) checkHealthCheck(`checks.${position}`, check);
  for (const [type, address] of Object.entries(interfaces)) {
    if (typeof address !== 'string') throw invalidField(`interfaces.${type}`, `interfaces.${type} must be a string.`);
  }
  for (const [key, seconds] of Object.entries(ttl)) {
    if (!ttlFields.includes(key))
      throw invalidField(`ttl.${key}`, `ttl.${key} is not known. Use ${ttlFields.join(', ')}.`);
    if (typeof seconds !== 'number') throw invalidField(`ttl.${key}`, `ttl.${key} must be a number of seconds.`);
  }
  return registration as RegistrationBody;
}

/** @param path the place of the check in the registration, such as `checks.0` */
function checkHealthCheck(path: string, check: object): void {
  if (kindOf(check) !== 'object') throw invalidField(path, `${path} must be an object such as {"type": "tcp"}.`);
  for (const [key, value] of Object.entries(check)) {
    const [field, type] = [`${path}.${key}`, typeInCheck.get(key)];
    if (!type) throw invalidField(field, `${field} is not a known field; omit it, or check its spelling.`);
    const isRight = type === 'integer' ? typeof value === 'number' && (value | 0) === value : kindOf(value) === type;
    if (value !== undefined && !isRight) throw invalidField(field, `${field} must be of the type ${type}.`);
  }
}

function checkType(field: string, value: unknown): void {
  const type = typeOf[field] ?? 'ignored';
  if (value === undefined || type === 'ignored') return;
  if (hasLoneSurrogate(value))
    throw invalidField(field, `${field} must be valid Unicode, without unpaired surrogates.`);
  if (kindOf(value) === type) return;
  throw invalidField(field, `${field} must be ${/^[ao]/.test(type) ? 'an' : 'a'} ${type}.`);
}

function kindOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

/**
 * A lone surrogate is, for example, half of an emoji in a shortened text. Protobuf would replace it by other
 * characters.
 */
function hasLoneSurrogate(value: unknown): boolean {
  if (typeof value === 'string') return /\p{Surrogate}/u.test(value);
  return typeof value === 'object' && value !== null && Object.entries(value).flat().some(hasLoneSurrogate);
}

const updateFields = ['name', 'id', 'lease_id', ...updatableFields] satisfies (keyof InstanceUpdate)[];

/** Checks the names and types of the fields of an update, which protobuf would omit or convert. */
export function checkUpdate(update: unknown): UpdateRequest {
  for (const [key, value] of Object.entries(update as InstanceUpdate)) {
    const field = updateFields.find((known) => known === key);
    // A record that was read has a revision, and can be sent back.
    if (!field && 'revision' in (update as object) && Object.hasOwn(typeOf, key)) continue;
    const advice = Object.hasOwn(typeOfMaintenance, key)
      ? 'Change the maintenance of the instance instead.'
      : 'Register the instance again.';
    if (!field) throw invalidField(key, `${key} cannot be updated. ${advice}`);
    if (field !== 'metadata' || value !== null) checkType(field, value);
  }
  return toUpdateRequest(update as InstanceUpdate);
}

type FieldTypes<Request> = Readonly<Record<keyof Request, 'string' | 'boolean' | 'number' | 'object'>>;

const typeOfDrain = {
  draining: 'boolean',
  reason: 'string',
  min_up: 'number',
  force: 'boolean',
  restart: 'boolean',
  run: 'object',
} as const;

const typeOfRun: FieldTypes<RestartRun> = { id: 'string', step: 'string', due_in: 'number', hold: 'number' };

const typeOfMaintenance: FieldTypes<MaintenanceUpdate> = {
  ...typeOfDrain,
  name: 'string',
  id: 'string',
  weight: 'number',
};

const typeOfNodeMaintenance: FieldTypes<NodeMaintenanceUpdate> = {
  ...typeOfDrain,
  node: 'string',
};

/** Checks the names and types of the fields of a change of maintenance, which protobuf would omit or convert. */
export function checkMaintenance(input: unknown): MaintenanceUpdate {
  const update = checkFields(typeOfMaintenance, input, 'Set draining, weight or both.');
  const { weight = 0 } = update;
  if (weight >>> 0 !== weight) throw invalidField('weight', 'weight must be a whole number from 1 to 65535.');
  return update;
}

/** Works like `checkMaintenance`, for the drain of a node. */
export function checkNodeMaintenance(input: unknown): NodeMaintenanceUpdate {
  return checkFields(typeOfNodeMaintenance, input, 'Omit it.');
}

/** Protobuf would turn a count such as 0.5 into 0, which retires the service. */
export function checkExpectation(input: unknown): Expectation {
  const stated = checkFields<Expectation>(
    { name: 'string', count: 'number', environment: 'string' },
    input,
    'Omit it.',
  );
  if (stated.count === (stated.count | 0)) return stated;
  throw invalidField('count', 'count must be a whole number of instances, or 0 to retire the service.');
}

function checkFields<Request>(types: FieldTypes<Request>, input: unknown, advice: string): Request {
  for (const [field, value] of Object.entries(input as object)) {
    const type = Object.hasOwn(types, field) && types[field as keyof Request];
    if (!type) throw invalidField(field, `${field} is not a known field. ${advice}`);
    if (value !== undefined && typeof value !== type)
      throw invalidField(field, `${field} must be ${type === 'object' ? 'an' : 'a'} ${type}.`);
    if (field === 'run' && value) checkFields(typeOfRun, value, 'Omit it.');
  }
  return input as Request;
}
