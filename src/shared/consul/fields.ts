import { isObject } from '../base/is-object.ts';
import { RegistryError } from '../replicated/errors.ts';
import { plain } from './file-definitions.ts';
import { secondsOf } from './go-duration.ts';
import { refuseOtherNamespace } from './namespaces.ts';

/** Each registration is read with the same few lists of fields. */
const allowedKeys = new WeakMap<readonly string[], ReadonlySet<string>>();

/**
 * A JSON object as Consul reads it: the case of a key and its underscores do not matter, and `null` counts as absent.
 * A field that is absent has Go's zero value. Each method throws `validation_error` for another type.
 */
export class Fields {
  readonly #values = new Map<string, unknown>();
  readonly #path: string;

  /**
   * @param known the fields that the object may have. An ignored misspelling could leave an instance without its check.
   * @param path the place of the object in the body, with a dot at its end
   */
  constructor(object: unknown, known: readonly string[], path = '') {
    this.#path = path;
    if (!isObject(object)) throw invalid(`${path.slice(0, -1) || 'The body'} must be a JSON object.`);
    const allowed = allowedKeys.get(known) ?? new Set(known.map(plain));
    allowedKeys.set(known, allowed);
    for (const [key, value] of Object.entries(object)) {
      if (value === null || value === undefined) continue;
      if (!allowed.has(plain(key))) throw unknownField(key, known, path);
      if (['namespace', 'partition'].includes(plain(key)))
        refuseOtherNamespace(value, `the field ${path}${key.slice(0, 100)}`);
      this.#values.set(plain(key), value);
    }
  }

  /** Returns whether the field has a value other than Go's zero value, such as "", 0 or false. */
  has(name: string): boolean {
    return !isZero(this.#values.get(plain(name)));
  }

  /** Returns whether the field is present, even with a zero value. */
  isSet(name: string): boolean {
    return this.#values.has(plain(name));
  }

  /** Returns whether any field except this one has a value other than Go's zero value. */
  hasAnyExcept(name: string): boolean {
    return [...this.#values].some(([key, value]) => key !== plain(name) && !isZero(value));
  }

  text(name: string): string {
    return this.#get(name, '', 'a string', isText);
  }

  flag(name: string): boolean {
    return this.#get(name, false, 'true or false', (value) => typeof value === 'boolean');
  }

  /** Reads a whole number from 0 to 65535, such as a port or a weight. */
  count(name: string): number {
    const isValid = (value: unknown) => typeof value === 'number' && value === (value & 0xffff);
    return this.#get(name, 0, 'a whole number from 0 to 65535', isValid);
  }

  /** Reads a Go `int`, which can be negative. */
  integer(name: string): number {
    return this.#get(name, 0, 'a whole number', Number.isInteger);
  }

  /**
   * Reads a Go duration, and returns it in seconds. The field is a text such as "10s", or a number of nanoseconds.
   * A negative duration is returned as 0, because Consul treats both as "not set".
   */
  seconds(name: string): number {
    const read = (value: unknown) =>
      isText(value) ? secondsOf((value || '0').replace(/^[+-]/, '')) : Number(value) / 1e9;
    const isValid = (value: unknown) => (isText(value) || typeof value === 'number') && read(value) !== null;
    // Clients recognize this error by Go's words.
    const value = this.#get<unknown>(
      name,
      0,
      'a duration such as "10s" or "1m30s", but has an invalid duration',
      isValid,
    );
    return String(value).startsWith('-') ? 0 : (read(value) ?? 0);
  }

  texts(name: string): readonly string[] {
    return this.#get(name, [], 'an array of strings', isTexts);
  }

  textMap(name: string): Readonly<Record<string, string>> {
    return this.#map(name, 'an object of strings', isText);
  }

  textsMap(name: string): Readonly<Record<string, readonly string[]>> {
    return this.#map(name, 'an object of arrays of strings', isTexts);
  }

  object(name: string, known: readonly string[]): Fields {
    return new Fields(this.#values.get(plain(name)) ?? {}, known, `${this.#path}${name}.`);
  }

  objects(name: string, known: readonly string[]): readonly Fields[] {
    const list = this.#get<readonly unknown[]>(name, [], 'an array of objects', Array.isArray);
    return list.map((each, position) => new Fields(each ?? {}, known, `${this.#path}${name}.${position}.`));
  }

  objectMap(name: string, known: readonly string[]): readonly (readonly [string, Fields])[] {
    const entries = Object.entries(this.#get(name, {}, 'an object', isObject));
    return entries.map(([key, each]) => [key, new Fields(each ?? {}, known, `${this.#path}${name}.*.`)]);
  }

  #map<T>(name: string, type: string, isValid: (value: unknown) => boolean): Readonly<Record<string, T>> {
    const isValidMap = (map: unknown) =>
      isObject(map) && Object.values(map).every((each) => each === null || isValid(each));
    const entries = Object.entries(this.#get<Record<string, T>>(name, {}, type, isValidMap));
    return Object.fromEntries(entries.filter(([, value]) => value !== null));
  }

  #get<T>(name: string, zero: T, type: string, isValid: (value: unknown) => boolean): T {
    const value = this.#values.get(plain(name)) ?? zero;
    if (isValid(value)) return value as T;
    const isQuoted =
      typeof value === 'string' && /^(-?(0|[1-9]\d{0,14})|true|false)$/.test(value) && isValid(JSON.parse(value));
    throw invalid(`${this.#path}${name} must be ${type}${isQuoted ? ', without quotes' : ''}.`);
  }
}

export function invalid(message: string): RegistryError {
  return new RegistryError('validation_error', message);
}

function unknownField(key: string, known: readonly string[], path: string): RegistryError {
  // This finds `Check` for `HealthCheck`, `Tags` for `Tag`, and `CheckID` for the `id` that service files give a check.
  const given = plain(key);
  const isSimilar = (name: string) =>
    given !== '' && (given.endsWith(name) || name.endsWith(given) || name === `${given}s`);
  const meant = known.find((name) => isSimilar(plain(name)));
  const advice = meant ? `Did you mean "${meant}"?` : 'Omit it, or check its spelling.';
  const place = path === '' ? '' : ` in ${path.slice(0, -1)}`;
  return invalid(`Request decode failed: json: unknown field ${JSON.stringify(key.slice(0, 100))}${place}. ${advice}`);
}

function isZero(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.values(value).every(isZero));
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function isTexts(value: unknown): boolean {
  return Array.isArray(value) && value.every(isText);
}
