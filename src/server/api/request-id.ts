import { randomFillSync } from 'node:crypto';

export const requestIdHeader = 'x-request-id';
export const idempotencyKeyHeader = 'idempotency-key';

/** Returns the caller's request id if it is safe to put into a header and a log line, and a new id otherwise. */
export function requestIdFrom(presented: unknown): string {
  return typeof presented === 'string' && /^[\w.:/+=@-]{1,128}$/.test(presented) ? presented : newId();
}

const idLength = 36;
const idsAtOnce = 128;
const digits = Buffer.from('0123456789abcdef');
const ids = Buffer.alloc(idsAtOnce * idLength);
let nextAt = ids.length;

/**
 * Returns a random UUID (RFC 9562, version 4). `randomUUID` is slower: its result consists of 20 strings, and joining
 * them takes 5 % of the time of a read.
 */
function newId(): string {
  if (nextAt === ids.length) makeIds();
  nextAt += idLength;
  return ids.toString('latin1', nextAt - idLength, nextAt);
}

function makeIds(): void {
  randomFillSync(ids);
  for (let start = 0; start < ids.length; start += idLength) {
    const variant = 8 | ((ids[start + 19] as number) & 3);
    for (let at = start; at < start + idLength; at++) ids[at] = digits[(ids[at] as number) & 15] as number;
    ids[start + 8] = ids[start + 13] = ids[start + 18] = ids[start + 23] = 0x2d;
    ids[start + 14] = digits[4] as number;
    ids[start + 19] = digits[variant] as number;
  }
  nextAt = 0;
}
