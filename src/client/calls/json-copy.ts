import { isObject } from '../../shared/base/is-object.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/**
 * A copy of the object as JSON represents it. All protocols then send the same values, and the caller can change its own objects
 * without changing what is sent later.
 * @throws RegistryError `validation_error` with the field, for a value that JSON cannot represent
 */
export function jsonCopy<T>(input: T): T {
  if (!isObject(input)) return input;
  const copies = Object.entries(input).flatMap(([field, value]) => {
    const text = stringify(field, value);
    return text === undefined ? [] : [[field, JSON.parse(text)]];
  });
  return Object.fromEntries(copies);
}

/** Returns `undefined` for a value that JSON omits, such as a function. */
function stringify(field: string, value: unknown): string | undefined {
  try {
    return JSON.stringify(value, rejectLosses);
  } catch (error) {
    const [problem] = (error as Error).message.split('\n');
    throw new RegistryError('validation_error', `${field} cannot be written as JSON: ${problem}.`, { field });
  }
}

/** JSON.stringify would replace these numbers by null, and these collections by empty objects. */
function rejectLosses(key: string, value: unknown): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new Error(`${key || 'the value'} is ${value}`);
  if (value instanceof Map || value instanceof Set) throw new Error(`${key || 'the value'} is a Map or a Set`);
  return value;
}
