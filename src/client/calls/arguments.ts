import type { WhyQuery } from '../../shared/model/causes/explanation.ts';
import { checkFilters, isTime } from '../../shared/model/queries/query-parameters.ts';
import { isShortReason, maxReasonCharacters } from '../../shared/replicated/causes/reasons.ts';
import { maxMinUp } from '../../shared/replicated/drains/min-up.ts';
import { withLongNames } from '../../shared/replicated/environment-names.ts';
import { invalidField, invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { HeartbeatTarget } from '../../shared/replicated/records.ts';
import type { Facilities } from './facilities.ts';
import { jsonCopy } from './json-copy.ts';

const examples = {
  expectation: '{ name: "billing", count: 2 }',
  drain: '{ node: "db-1", draining: true }',
  registration: '{ name: "billing", version: "1.0.0", interfaces: { REST: "http://10.0.0.7:9000" } }',
  instance: '{ name: "billing", id: "billing-1" }',
} as const;

/** @throws RegistryError if a program passes the name alone, as it does in Python */
export function checkObject(parameter: keyof typeof examples, value: unknown): void {
  if (typeof value !== 'string') return;
  const message = `The ${parameter} must be an object such as ${examples[parameter]}.`;
  throw new RegistryError('validation_error', message, { value });
}

/** @throws RegistryError if a program passes the settings as its first argument */
export function checkAddresses(addresses: readonly unknown[]): void {
  if (!addresses.some((address) => Object.prototype.toString.call(address) === '[object Object]')) return;
  const message =
    'The first argument must be the address of a member, or a list of addresses. Settings are the second one.';
  throw invalidParameter('members', message);
}

/** Pairs of an option's name in Python or on the command line, and its name in this client. */
const optionMeant = [
  ['timeout', 'timeoutMs'],
  ['token', 'authToken'],
  ['auth_token', 'authToken'],
  ['keep_trying', 'keepTrying'],
] as const;

/**
 * Refuses options with a likely wrong name, which JavaScript would silently ignore.
 * @throws RegistryError `invalid_parameter`
 */
export function checkOptionNames(options: object): void {
  // The error omits the value, which can be a token.
  if (typeof options !== 'object') {
    throw new RegistryError('invalid_parameter', 'The options must be an object such as { timeoutMs: 5000 }.');
  }
  for (const [field, meant] of optionMeant) {
    if (!Object.hasOwn(options, field)) continue;
    throw invalidParameter(field, `"${field}" is not an option. Use "${meant}".`);
  }
  if (Object.hasOwn(options, 'reason')) {
    const message = '"reason" is not an option. Put it beside "name" and "id" in the first argument.';
    throw invalidParameter('reason', message);
  }
  // If a lease id in the options were ignored, the write could change the instance of another process.
  const field = ['lease_id', 'leaseId'].find((each) => Object.hasOwn(options, each));
  if (field === undefined) return;
  const message = `"${field}" is not an option. Put "lease_id" beside "name" and "id" in the first argument.`;
  throw invalidParameter(field, message);
}

/** @throws RegistryError `invalid_parameter` unless the value is a number of at least `least` */
export function atLeast(least: number, field: string, value: number): number {
  if (typeof value === 'number' && value >= least) return value;
  throw invalidParameter(field, `${field} must be a number, ${least} or more.`, value);
}

/** Refuses a value that is no string. A URL would turn `undefined` into the name of a service. @throws RegistryError */
export function checkText(field: string, value: unknown): void {
  if (typeof value === 'string') return;
  throw invalidField(field, `${field} must be a string.`, value);
}

/**
 * Refuses an invalid lease id. Protobuf would omit `null` and 0, and the write would then apply to the instance of any
 * process.
 * @throws RegistryError `validation_error`
 */
export function checkLeaseId(input: unknown): void {
  const { lease_id: value } = Object(input) as Readonly<Record<string, unknown>>;
  if (value === undefined || (Number.isSafeInteger(value) && Number(value) > 0)) return;
  const message = 'lease_id must be the lease_id from the response to the registration.';
  throw invalidField('lease_id', message, value);
}

/** @throws RegistryError if the name or the id of the instance is no string, or its lease id is invalid */
export function checkInstance(target: unknown): void {
  const { name, id } = Object(target) as Readonly<Record<string, unknown>>;
  checkText('name', name);
  checkText('id', id);
  checkLeaseId(target);
}

/**
 * Refuses an invalid reason before it is sent. Protobuf would convert a wrong value.
 * @throws RegistryError `validation_error`
 */
export function checkReason(input: unknown): void {
  const { reason } = Object(input) as Readonly<Record<string, unknown>>;
  if (reason === undefined) return;
  if (typeof reason === 'string' && isShortReason(reason) && !/\p{Surrogate}/u.test(reason)) return;
  const message = `reason must be valid Unicode text of at most ${maxReasonCharacters} characters.`;
  throw invalidField('reason', message);
}

/**
 * Refuses an invalid guard of a drain before it is sent. Protobuf would convert a wrong value, and the client repeats a
 * drain without `force` if a member refuses that field.
 * @throws RegistryError `validation_error`
 */
export function checkGuard(input: unknown): void {
  const { min_up = 0, force = false } = Object(input) as Readonly<Record<string, unknown>>;
  if (typeof force !== 'boolean') {
    throw invalidField('force', 'force must be true or false.', force);
  }
  if (Number.isInteger(min_up) && Number(min_up) >= 0 && Number(min_up) <= maxMinUp) return;
  const message = `min_up must be a whole number from 0 to ${maxMinUp}.`;
  throw invalidField('min_up', message, min_up);
}

/** Refuses what protobuf would omit or convert. @throws RegistryError that names the field */
export function checkWhyQuery({ service, at, environment, ...others }: WhyQuery): void {
  checkText('name', service);
  checkFilters({ environment });
  const [field] = Object.keys(others);
  if (field !== undefined) {
    throw invalidParameter(field, `This call has no parameter "${field}". Use at, environment.`);
  }
  if (at === undefined || (typeof at === 'string' && isTime(at))) return;
  throw invalidParameter('at', '"at" must be a time such as "2026-01-01T12:00:00Z".', at);
}

/**
 * Picks the name, the id and the lease id. Programs also pass larger objects: the result of `register`, a record or a
 * `KeptRegistration`.
 * @throws RegistryError `validation_error`
 */
export function targetIn(instance: HeartbeatTarget): HeartbeatTarget {
  checkObject('instance', instance);
  checkInstance(instance);
  const { name, id, leaseId, lease_id = leaseId }: HeartbeatTarget & { readonly leaseId?: number } = instance;
  return { name, id, lease_id };
}

/** Copies a query. The client reads it again for each page or member, and the caller may have changed it by then. */
export function queryCopy<Query extends object>(query: Query): Query {
  const copyOf = (value: unknown) => {
    if (Array.isArray(value)) return [...value];
    // A value of a wrong type stays as it is, so that the validation can report it.
    return typeof value !== 'object' || value === null || Symbol.iterator in value ? value : { ...value };
  };
  return Object.fromEntries(
    Object.entries(withLongNames(query) ?? {}).map(([field, value]) => [field, copyOf(value)]),
  ) as Query;
}

/** An empty list of services matches nothing. The protocols cannot express it: without a name, they select all services. */
export function selectsNothing({ services }: InstanceFilter): boolean {
  return services?.length === 0;
}

/**
 * Copies a registration, and generates an id if it has none. With an id, a repeated request cannot register a second
 * instance.
 * @throws RegistryError for a value that JSON cannot represent
 */
export function withId<T>(input: T, { random }: Facilities): T & { readonly id: string } {
  const given = withLongNames(jsonCopy(input)) as T & { readonly id: string };
  if (typeof given !== 'object' || given === null) return given;
  const { name, id } = given as { readonly name?: unknown; readonly id?: unknown };
  if (id !== undefined || typeof name !== 'string') return given;
  return { ...given, id: `${name}-${randomDigits(random)}` };
}

/** All attempts of one write send the same key, so that the registry carries the write out only once. */
export function newIdempotencyKey({ random }: Facilities): string {
  return randomDigits(random) + randomDigits(random);
}

function randomDigits(random: () => number): string {
  return Math.floor(random() * 2 ** 32)
    .toString(16)
    .padStart(8, '0');
}
