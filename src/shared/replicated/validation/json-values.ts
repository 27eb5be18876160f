import { invalidField } from '../errors.ts';
import { hideSecrets } from '../secrets.ts';

/** Nesting is limited, because deeper metadata could overflow the stack of a recursive parser or encoder. */
const maxDepth = 32;

type Path = (string | number)[];

/** Refuses values that the schemas accept, but that would not come back unchanged after being stored as JSON. */
export function checkJson(input: unknown): void {
  checkNested(input, []);
}

/** @param path where `value` is in the input. All calls share this array, so valid input allocates no path strings. */
function checkNested(value: unknown, path: Path): void {
  if (path.length > maxDepth) {
    throw invalidField('metadata', `metadata is nested too deeply. The limit is ${maxDepth} levels.`);
  }
  checkValue(path, value);
  if (typeof value !== 'object' || value === null) return;
  // For an array, `Object.keys` would allocate a string for each index.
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
  throw invalidField(
    field,
    `${field || 'The body'} ${problem}.`,
    typeof value === 'number' ? String(value) : shortened(value),
  );
}

function problemOfText(value: unknown): string | null {
  const isInvalid = typeof value === 'string' && loneSurrogate.test(value);
  return isInvalid ? 'must be valid Unicode, without unpaired surrogates' : null;
}

function problemOfNumber(path: Path, value: number): string | null {
  // JSON has no infinite numbers: 1e999 would be kept as null.
  if (!Number.isFinite(value)) return 'must be a finite number';
  // JavaScript or google.protobuf.Value may already have rounded such an integer. Fields outside the metadata have
  // their own limits.
  const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && path[0] === 'metadata'
    ? 'must be a string, because metadata allows only numbers between -2^53 and 2^53'
    : null;
}

function checkKey(path: Path, key: string): void {
  if (key === '__proto__') {
    // This key can change the prototype of an object, here and in any JavaScript client that reads the record.
    throw invalidField('__proto__', 'The key "__proto__" is not allowed.');
  }
  if (loneSurrogate.test(key)) {
    const field = path.join('.');
    throw invalidField(field, `${field || 'The body'} has a key that is not valid Unicode.`);
  }
}

/**
 * Returns JSON with sorted keys, because protobuf libraries can send the keys of a map in a different order each time.
 */
export function sortedJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(sortedJson).join()}]`;
  const members = Object.entries(value)
    .filter(([, each]) => each !== undefined)
    .map(([key, each]) => `${JSON.stringify(key)}:${sortedJson(each)}`);
  return `{${members.sort().join()}}`;
}

/** Shortens a refused value to about 100 characters, so that an error can show it. */
export function shortened(value: unknown): unknown {
  if (typeof value === 'string') return beginningOf(value);
  if (typeof value !== 'object' || value === null) return value;
  const json = JSON.stringify(value) ?? '';
  const shown = beginningOf(json);
  return shown === json ? value : shown;
}

/** Hides secrets, and cuts the text without splitting a surrogate pair, because strict JSON parsers refuse half of a pair. */
function beginningOf(text: string): string {
  const shown = hideSecrets(text.slice(0, 2_000));
  return shown.length > 100 ? `${shown.slice(0, 100).replace(/\p{Surrogate}$/u, '')}…` : shown;
}
