import { hash } from 'node:crypto';
import { checksum } from '../../../consensus/log-encoding/checksum.ts';
import { memoize } from '../../../shared/base/memoize.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';

/*
 * An ETag is compared only with other ETags of the same URL (RFC 9110, 8.8), so a short checksum of the query is enough.
 * The checksum only protects a client that mixes up the ETags of different URLs.
 */

/**
 * Returns the ETag of a response: its revision and a checksum of the query. The tag is weak (RFC 9110, 8.8.1), because
 * a heartbeat can change `last_heartbeat` without a new revision. All members compute the same tag, so a client can
 * revalidate at any member.
 * @param visibility the id of the caller's visibility, because the change of a token takes no revision
 */
export function entityTag(revision: number, question: readonly unknown[] | number, visibility?: string): string {
  const ofQuestion = typeof question === 'number' ? question : checksumOfQuestion(question);
  return `W/"${revision}-${ofQuestion}${visibility ? `-${visibility}` : ''}"`;
}

export function checksumOfQuestion(question: readonly unknown[]): number {
  return checksum(JSON.stringify(question));
}

const checksumOfReach = memoize(
  new WeakMap<InstanceRecord, number>(),
  ({ claims, shared_with, caller }: InstanceRecord) => checksumOfQuestion([claims, shared_with, caller]),
);

/**
 * Adds the fields `claims`, `shared_with` and `caller` to the checksum of a query. They decide which instances a caller gets,
 * and differ between callers at the same revision.
 */
export function withReach(question: readonly unknown[] | number, records: readonly InstanceRecord[]): number {
  let sum = typeof question === 'number' ? question : checksumOfQuestion(question);
  for (const record of records)
    if (record.claims ?? record.shared_with ?? record.caller)
      sum = (Math.imul(sum, 31) + checksumOfReach(record)) >>> 0;
  return sum;
}

/**
 * Returns the ETag of a file or text. The tag is weak, because the content is sent both with and without compression.
 */
export function contentTag(content: string | Buffer): string {
  return `W/"${hash('sha256', content, 'base64url').slice(0, 16)}"`;
}

/** Whether `If-None-Match` names the tag, by weak comparison (RFC 9110, 13.1.2). */
export function namesTag(ifNoneMatch: string | undefined, tag: string): boolean {
  if (ifNoneMatch === undefined) return false;
  if (ifNoneMatch.trim() === '*') return true;
  return ifNoneMatch.split(',').some((candidate) => opaque(candidate.trim()) === opaque(tag));
}

function opaque(tag: string): string {
  return tag.startsWith('W/') ? tag.slice(2) : tag;
}
