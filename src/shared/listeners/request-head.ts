/** This file limits the *head* of an HTTP request, which is its URL and its headers, for members and for host agents. */

import { type IncomingMessage, maxHeaderSize } from 'node:http';

/** Most requests have the limit of Node.js, which is 16 KiB by default. */
export const maxPlainHeadBytes = maxHeaderSize;

/** The `filter` of Consul's API may take this much more. That fits 1,000 percent-encoded comparisons with the longest names. */
export const maxFilterBytes = 128 * 1024;

/** The HTTP parser reads this much of a head. A server with this limit must also call `isHeadTooLong`. */
export const maxHeadBytes = maxPlainHeadBytes + maxFilterBytes;

export const headTooLongMessage = `The URL and the headers are longer than 16 KB together. Use fewer filters or shorter headers. A JWT can be this long if it lists too many groups. Only the parameter "filter" of Consul's API may add up to ${maxFilterBytes / 1024} KB.`;

const filterOfConsul = /^\/v1\/(?:agent|catalog|health)\/[^?]+\?(?:[^&]*&)*?filter=([^&]*)/;

/** Counts the bytes of a head as the parser of Node.js does, without the separators. */
export function countHeadBytes({ url = '', rawHeaders }: Pick<IncomingMessage, 'url' | 'rawHeaders'>): number {
  return rawHeaders.reduce((sum, { length }) => sum + length, url.length);
}

export function isHeadTooLong(request: Pick<IncomingMessage, 'url' | 'rawHeaders'>): boolean {
  const bytes = countHeadBytes(request);
  if (bytes < maxPlainHeadBytes) return false;
  const [, filter = ''] = filterOfConsul.exec(request.url ?? '') ?? [];
  return bytes - filter.length >= maxPlainHeadBytes;
}
