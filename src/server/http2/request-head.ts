import type { FieldLine } from './hpack/tables.ts';

/** The header section of a request. */
export interface RequestHead {
  readonly method: string;
  readonly scheme: string;
  readonly path: string;
  readonly authority: string | undefined;
  /** The regular header fields, without pseudo-header fields such as `:path`. */
  readonly fields: readonly FieldLine[];
  /** The value of the `content-length` header. */
  readonly contentLength: number | undefined;
}

const connectionFields = new Set(['connection', 'proxy-connection', 'keep-alive', 'transfer-encoding', 'upgrade']);

/** @returns `null` when the request is malformed (RFC 9113, sections 8.1.1 to 8.3.1) */
export function requestHead(fields: readonly FieldLine[]): RequestHead | null {
  let method: string | undefined;
  let scheme: string | undefined;
  let path: string | undefined;
  let authority: string | undefined;
  let regular = 0;
  for (; fields[regular]?.name[0] === ':'; regular++) {
    const { name, value } = fields[regular] as FieldLine;
    if (!isValidValue(value)) return null;
    if (name === ':method' && method === undefined) method = value;
    else if (name === ':scheme' && scheme === undefined) scheme = value;
    else if (name === ':path' && path === undefined) path = value;
    else if (name === ':authority' && authority === undefined) authority = value;
    else return null;
  }
  // This also refuses CONNECT, which has neither scheme nor path and is meant for proxies.
  if (!method || !scheme || !path) return null;
  const rest = fields.slice(regular).map(trimmed);
  if (!rest.every(isValidField)) return null;
  const contentLength = parseContentLength(rest);
  return contentLength === null ? null : { method, scheme, path, authority, fields: rest, contentLength };
}

/**
 * Removes the spaces around a value. RFC 9113 forbids them, but the protocol of gRPC lets a server strip them, and its
 * clients send them. An empty token gives "Bearer ".
 */
function trimmed(field: FieldLine): FieldLine {
  const { name, value } = field;
  let [start, end] = [0, value.length];
  while (value[start] === ' ') start++;
  while (end > start && value[end - 1] === ' ') end--;
  return end - start === value.length ? field : { name, value: value.slice(start, end) };
}

/** @returns `undefined` without the header, and `null` if it is malformed or repeated */
function parseContentLength(fields: readonly FieldLine[]): number | null | undefined {
  let contentLength: number | undefined;
  for (const { name, value } of fields) {
    if (name !== 'content-length') continue;
    if (contentLength !== undefined || !/^\d{1,15}$/.test(value)) return null;
    contentLength = Number(value);
  }
  return contentLength;
}

export function areValidTrailers(fields: readonly FieldLine[]): boolean {
  return fields.every(isValidField);
}

function isValidField({ name, value }: FieldLine): boolean {
  if (!isValidName(name) || !isValidValue(value) || connectionFields.has(name)) return false;
  return name !== 'te' || value === 'trailers';
}

/**
 * A name has only visible ASCII characters, without capital letters and colons (section 8.2.1). This loop is much
 * faster than a regular expression.
 */
function isValidName(name: string): boolean {
  for (let at = 0; at < name.length; at++) {
    const code = name.charCodeAt(at);
    if (code <= 0x20 || code >= 0x7f || code === 0x3a || (code >= 0x41 && code <= 0x5a)) return false;
  }
  return name.length > 0;
}

/** A value has no NUL, LF or CR, and no space or tab at either end (section 8.2.1). */
function isValidValue(value: string): boolean {
  for (let at = 0; at < value.length; at++) {
    const code = value.charCodeAt(at);
    if (code > 0x20) continue;
    if (code === 0x00 || code === 0x0a || code === 0x0d) return false;
    if ((code === 0x20 || code === 0x09) && (at === 0 || at === value.length - 1)) return false;
  }
  return true;
}
