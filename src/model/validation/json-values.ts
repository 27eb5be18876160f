import { RegistryError } from '../errors.ts';

/** Deeper metadata could exhaust a stack somewhere. */
const maxDepth = 32;

type Path = (string | number)[];

/** Rejects values that schemas accept, and that the log would not return as they were sent. */
export function checkJson(input: unknown): void {
  checkNested(input, []);
}

/** @param path of `value` in the input; one array for all of it, so that a valid record needs no strings */
function checkNested(value: unknown, path: Path): void {
  if (path.length > maxDepth) {
    throw new RegistryError('validation_error', `metadata is nested too deeply. The limit is ${maxDepth} levels.`, {
      field: 'metadata',
    });
  }
  checkValue(path, value);
  if (typeof value !== 'object' || value === null) return;
  // `Object.keys` would make a string of each position.
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    if (typeof key === 'string') checkKey(path, key);
    path.push(key);
    checkNested((value as Record<string, unknown>)[key], path);
    path.pop();
  }
}

const loneSurrogate = /\p{Surrogate}/u;

function checkValue(path: Path, value: unknown): void {
  const problem = typeof value === 'number' ? problemOfNumber(path, value) : problemOfText(value);
  if (problem === null) return;
  const field = path.join('.');
  throw new RegistryError('validation_error', `${field || 'The body'} ${problem}.`, {
    field: field || undefined,
    value: typeof value === 'number' ? String(value) : shortened(value),
  });
}

function problemOfText(value: unknown): string | null {
  const isInvalid = typeof value === 'string' && loneSurrogate.test(value);
  return isInvalid ? 'must be valid Unicode, without unpaired surrogates' : null;
}

function problemOfNumber(path: Path, value: number): string | null {
  // JSON has no infinite numbers: 1e999 would be kept as null.
  if (!Number.isFinite(value)) return 'must be a finite number';
  // JavaScript and google.protobuf.Value may have rounded it already. Other fields have limits of their own.
  const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && path[0] === 'metadata'
    ? 'must be a string, because metadata allows only numbers between -2^53 and 2^53'
    : null;
}

function checkKey(path: Path, key: string): void {
  if (key === '__proto__') {
    // Changes what an object is, in more programs than this one.
    throw new RegistryError('validation_error', 'The key "__proto__" is not allowed.', { field: '__proto__' });
  }
  if (loneSurrogate.test(key)) {
    const field = path.join('.');
    throw new RegistryError('validation_error', `${field || 'The body'} has a key that is not valid Unicode.`, {
      field: field || undefined,
    });
  }
}

/** JSON that does not depend on the order of keys. Protobuf libraries send the keys of a map in another order each time. */
export function sortedJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(sortedJson).join()}]`;
  const members = Object.entries(value)
    .filter(([, each]) => each !== undefined)
    .map(([key, each]) => `${JSON.stringify(key)}:${sortedJson(each)}`);
  return `{${members.sort().join()}}`;
}

/** A rejected value as an error shows it: at most one line. */
export function shortened(value: unknown): unknown {
  if (typeof value === 'string') return value.length > 100 ? beginningOf(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  const json = JSON.stringify(value) ?? '';
  return json.length > 100 ? beginningOf(json) : value;
}

/** Without half of a character at its end, which strict JSON parsers reject. */
function beginningOf(text: string): string {
  return `${text.slice(0, 100).replace(/\p{Surrogate}$/u, '')}…`;
}
