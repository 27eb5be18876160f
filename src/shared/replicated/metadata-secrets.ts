/**
 * Hides the secrets of URLs in the metadata and in Consul's `Meta`, at any depth. All other text stays as it was written,
 * because callers use the metadata as their configuration.
 */

import { invalidField, type RegistryError } from './errors.ts';
import { hiddenMark, hideSecrets } from './secrets.ts';

const isContainer = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;

const beginsWithUrl = /^(?:jdbc:|[a-z][a-z\d+.:-]{0,63}:\/\/)/i;
const scheme = String.raw`[a-z][a-z\d+.-]{0,63}://`;

/** A URL ends at a space. In a text with JSON, it ends at its closing quote. */
const urlInText = new RegExp(String.raw`(?<=(["']))${scheme}\S*?(?=\1[,:\]}])|(?<![a-z\d+.-])${scheme}\S+`, 'gi');

const mayHaveUrl = (text: string): boolean => text.includes('://') || text.startsWith('jdbc:');

/** A text that begins with a URL counts as one address, because a password can contain a space. */
export function hideUrlSecrets(text: string): string {
  if (!mayHaveUrl(text)) return text;
  return beginsWithUrl.test(text) ? hideSecrets(text) : text.replace(urlInText, hideSecrets);
}

function someText(value: unknown, test: (text: string) => boolean): boolean {
  if (typeof value === 'string') return test(value);
  if (!isContainer(value)) return false;
  if (Array.isArray(value)) return value.some((item) => someText(item, test));
  for (const key in value) if (someText(value[key], test)) return true;
  return false;
}

/** @param other has the same shape as `value`, as far as it goes. `change` gets its part at the place of each text */
function mapTexts(value: unknown, change: (text: string, other: unknown) => string, other?: unknown): unknown {
  if (typeof value === 'string') return change(value, other);
  if (Array.isArray(value)) return value.map((item, at) => mapTexts(item, change, Array.isArray(other) && other[at]));
  if (!isContainer(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, mapTexts(item, change, partOf(other, key))]),
  );
}

function textsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return isContainer(value) ? Object.values(value).flatMap(textsIn) : [];
}

function partOf(value: unknown, key: string): unknown {
  return isContainer(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

export function hasUrlSecrets(value: unknown): boolean {
  return someText(value, (text) => hideUrlSecrets(text) !== text);
}

/** The encodings of a record are cached by its metadata, so the same metadata must always give the same object. */
const shownWithUrls = new WeakMap<object, object>();

/** The instances of a service usually share one object, which then is searched only once for a whole list. */
let lastWithoutUrls: object | undefined;

/** Returns the metadata as reads show it. The result is the same object if no URL has a secret. */
export function shownMetadata<T extends object>(metadata: T): T {
  if (metadata === lastWithoutUrls) return metadata;
  if (!someText(metadata, mayHaveUrl)) {
    lastWithoutUrls = metadata;
    return metadata;
  }
  const known = shownWithUrls.get(metadata);
  if (known) return known as T;
  const shown = hasUrlSecrets(metadata) ? (mapTexts(metadata, hideUrlSecrets) as T) : metadata;
  shownWithUrls.set(metadata, shown);
  return shown;
}

const hasMark = (text: string): boolean => text.includes(hiddenMark) && mayHaveUrl(text);

/** Returns whether the metadata can come from a read that has hidden a part of it. */
export function lacksUrlSecrets(metadata: unknown): boolean {
  return someText(metadata, hasMark);
}

/**
 * Replaces each text that a read has made of a stored text by that stored text. Both must be under the same key of the
 * metadata. A hidden form that stands for no stored text stays as it is.
 */
export function withStoredUrls<T extends object>(given: T, stored: object | undefined): T {
  if (!lacksUrlSecrets(given)) return given;
  return Object.fromEntries(
    Object.entries(given).map(([key, value]) => [key, withStoredTexts(value, partOf(stored, key))]),
  ) as T;
}

function withStoredTexts(value: unknown, stored: unknown): unknown {
  // The items of a list may have moved. Two of them can also differ only in their secrets, so the same place comes first.
  const byShownText = new Map(textsIn(stored).map((text) => [hideUrlSecrets(text), text]));
  const restore = (text: string, atSamePlace: unknown): string => {
    if (!hasMark(text)) return text;
    const isSame = typeof atSamePlace === 'string' && hideUrlSecrets(atSamePlace) === text;
    return isSame ? atSamePlace : (byShownText.get(text) ?? text);
  };
  return mapTexts(value, restore, stored);
}

/**
 * Works like `withStoredUrls`, but does not let a changed hidden form replace a secret. Elsewhere such a form does no harm, and a
 * client must be able to send it when it registers a lost instance again.
 * @param field names the metadata in the error
 * @throws RegistryError `validation_error`
 */
export function keepingStoredUrls<T extends object>(given: T, stored: object | undefined, field: string): T {
  const restored = withStoredUrls(given, stored);
  if (restored === given) return given;
  for (const [key, value] of Object.entries(restored))
    if (lacksUrlSecrets(value) && hasUrlSecrets(partOf(stored, key))) throw hiddenFormError(`${field}.${key}`);
  return restored;
}

export function hiddenFormError(field: string): RegistryError {
  return invalidField(
    field,
    `${field} has "${hiddenMark}" in place of a password or a token, as reads show it. Write the real value, or remove that part.`,
  );
}
