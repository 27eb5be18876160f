/** This file parses the body of `PUT /v1/txn`. Its errors never quote a value, because values can be secrets. */

import { isObject } from '../../../../shared/base/is-object.ts';
import { invalid } from '../../../../shared/consul/fields.ts';
import { refuseOtherNamespace } from '../../../../shared/consul/namespaces.ts';
import { RegistryError } from '../../../../shared/replicated/errors.ts';
import {
  type KeyOperation,
  maxOperationsPerTransaction,
  maxValueBytes,
} from '../../../../shared/replicated/keys/keys.ts';
import { parseJsonBody } from '../../http/json-body.ts';

/** The longest value fits into a body of this size, although base64 makes it a third longer. */
export const maxTransactionBytes = 2 * maxValueBytes;

/** This is a record, so that the compiler notices a missing verb. */
const isVerb: Readonly<Record<KeyOperation['verb'], true>> = {
  set: true,
  cas: true,
  get: true,
  'get-or-empty': true,
  'get-tree': true,
  'check-index': true,
  'check-not-exists': true,
  delete: true,
  'delete-cas': true,
  'delete-tree': true,
  lock: true,
  unlock: true,
  'check-session': true,
};
const keyVerbs = Object.keys(isVerb) as readonly KeyOperation['verb'][];
const stepKinds = ['KV', 'Node', 'Service', 'Check'] as const;
const stepFields = ['Verb', 'Key', 'Value', 'Flags', 'Index', 'Session', 'Namespace', 'Partition'] as const;

/** Returns the digits without leading zeros, or `null` unless the text is an unsigned 64-bit number. */
export function unsigned64(text: string): string | null {
  return /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n ? String(BigInt(text)) : null;
}

/** No key has an index near the largest exact number, so a larger index still matches no key. */
export function indexOf(digits: string): number {
  return Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
}

/**
 * Makes a client's text short and plain enough for the log. A text that is not a UUID names no session, before and after
 * this change, so its step fails as it does for a session that has ended.
 */
export function sessionIdOf(text: string): string {
  return text
    .slice(0, 40)
    .replace(/[^\w-]/g, '?')
    .toLowerCase();
}

/** @throws RegistryError */
export function parseTransaction(body: Buffer): KeyOperation[] {
  const steps = parseJsonBody(body);
  if (steps === null) return [];
  if (!Array.isArray(steps)) {
    throw invalid('The body must be a list of operations, such as [{"KV": {"Verb": "get", "Key": "a"}}].');
  }
  if (steps.length > maxOperationsPerTransaction) {
    throw new RegistryError(
      'payload_too_large',
      `Transaction contains too many operations (${steps.length} > ${maxOperationsPerTransaction}). Split it.`,
    );
  }
  let exact: readonly unknown[] | undefined;
  return steps.map((step, position) => {
    const place = `Operation ${position}`;
    const fields = fieldsOfStep(step, place);
    return parseOperation(fields, place, (name) => {
      const number = fields[name] ?? 0;
      let text = typeof number === 'number' ? String(number) : '';
      if (text !== '' && !Number.isSafeInteger(number)) {
        exact ??= withNumbersAsText(body);
        text = fieldsOfStep(exact[position], place)[name] as string;
      }
      const digits = unsigned64(text);
      if (digits === null) throw invalid(`${place}: ${name} must be a whole number from 0 to 2^64 - 1.`);
      return digits;
    });
  });
}

/** `JSON.parse` rounds numbers above 2^53, so this function quotes all numbers first. The body must be valid JSON. */
function withNumbersAsText(body: Buffer): readonly unknown[] {
  const stringsAndNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi;
  const text = new TextDecoder().decode(body);
  return JSON.parse(text.replace(stringsAndNumbers, (token) => (token.startsWith('"') ? token : `"${token}"`)));
}

type StepFields = Partial<Record<(typeof stepFields)[number], unknown>>;

function fieldsOfStep(step: unknown, place: string): StepFields {
  const { KV, ...others } = parseFields(step, stepKinds, place);
  const [other] = Object.keys(others);
  if (other === undefined) return parseFields(KV, stepFields, `${place}: KV`);
  throw new RegistryError(
    'not_found',
    `${place}: Manifest supports only KV operations in a transaction, and no ${other} operations. See docs/consul.md#keys.`,
  );
}

/** The names of fields ignore case, `null` counts as absent, and an unknown field is an error, as in Consul. */
function parseFields<Name extends string>(
  object: unknown,
  names: readonly Name[],
  place: string,
): Partial<Record<Name, unknown>> {
  if (!isObject(object)) {
    throw invalid(`${place} must be an object. An operation looks like {"KV": {"Verb": "get", "Key": "a"}}.`);
  }
  const fields: Partial<Record<Name, unknown>> = {};
  for (const [sent, value] of Object.entries(object)) {
    const name = names.find((each) => each.toLowerCase() === sent.toLowerCase());
    if (!name) {
      throw invalid(`${place} has the unknown field ${JSON.stringify(sent.slice(0, 40))}. Use ${names.join(', ')}.`);
    }
    if (value !== null) fields[name] = value;
  }
  return fields;
}

function parseOperation(
  fields: StepFields,
  place: string,
  digitsOf: (name: 'Flags' | 'Index') => string,
): KeyOperation {
  const { Verb, Key: key = '', Value = '', Session = '' } = fields;
  const verb = keyVerbs.find((each) => each === Verb);
  if (!verb) throw invalid(`${place}: Verb must be one of ${keyVerbs.join(', ')}.`);
  if (typeof key !== 'string' || /\p{Surrogate}/u.test(key)) throw invalid(`${place}: Key must be Unicode text.`);
  for (const field of ['Namespace', 'Partition'] as const) {
    refuseOtherNamespace(fields[field], `${field} in ${place.toLowerCase()}`);
  }
  const [value, flags, index] = [parseBytes(Value, place), digitsOf('Flags'), indexOf(digitsOf('Index'))];
  if (typeof Session !== 'string') throw invalid(`${place}: Session must be the ID of a session.`);
  if (verb === 'lock' || verb === 'unlock') return { verb, key, value, flags, session: sessionIdOf(Session) };
  if (verb === 'check-session') return { verb, key, session: sessionIdOf(Session) };
  if (verb === 'set') return { verb, key, value, flags };
  if (verb === 'cas') return { verb, key, value, flags, index };
  if (verb === 'delete-cas' || verb === 'check-index') return { verb, key, index };
  return { verb, key };
}

/** `Buffer.from` skips characters that are not base64, so the text is checked first. Consul ignores line breaks. */
function parseBytes(value: unknown, place: string): Buffer {
  const text = typeof value === 'string' ? value.replace(/[\r\n]+/g, '') : null;
  if (text === null || text.length % 4 !== 0 || /[^A-Za-z0-9+/]/.test(text.replace(/==?$/, ''))) {
    throw invalid(`${place}: Value must be base64 with padding, such as "eA==".`);
  }
  const bytes = Buffer.from(text, 'base64');
  if (bytes.length <= maxValueBytes) return bytes;
  throw new RegistryError(
    'payload_too_large',
    `${place}: Value is too large (${bytes.length} > ${maxValueBytes} bytes). Split it into several keys.`,
  );
}
