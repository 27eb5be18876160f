import type { Reply } from '../forward/member-connection.ts';
import type { RequestKind } from '../forward/request-kinds.ts';
import { type Answer, namesLeader, type Question, questionOf } from './questions.ts';

export interface Recalled extends Answer {
  /** The time since a member gave the answer. */
  readonly ageMs: number;
  /** Whether the member's answer named a leader, which this one does not. */
  readonly hidesLeader?: boolean;
}

const consulReads = /^\/v1\/(?:health|catalog)\/./;
const ownReads = /^(?:\/v1)?\/(?:catalog|sd\/prometheus|services(?:\/[^/]+){0,2})$/;

/** These parameters do not change the result of a read. */
const omitted: ReadonlySet<string> = new Set(['index', 'wait', 'token', 'stale', 'cached']);

/** Returns `null` unless the response to the request may be remembered. */
export function httpQuestionOf(method: string, kind: RequestKind, token: string | undefined): Question | null {
  const { rawPath, path, query, isConsul } = kind;
  const isAllowed = isConsul
    ? consulReads.test(path) && !query.has('consistent')
    : ownReads.test(path) && !path.endsWith('/watchers') && query.getAll('consistency').join() === 'stale';
  if (method !== 'GET' || !isAllowed) return null;
  // The members treat `passing=false` like a missing parameter. Only `hide_failed` tells them apart, after the memory.
  const wantsAll = query.getAll('passing').join() === 'false';
  const kept = [...query].filter(([name]) => !omitted.has(name) && !(name === 'passing' && wantsAll));
  if (kept.flat().some(namesLeader)) return null;
  const search = new URLSearchParams(kept);
  search.sort();
  return questionOf(kept.length > 0 ? `${rawPath}?${search}` : rawPath, token);
}

function indexIn(headers: Reply['headers']): number {
  return Number(headers['x-consul-index'] ?? headers['x-manifest-index']);
}

/** Whether the caller of a blocking query has this answer already. A higher index can come from another cluster. */
export function hasIndexOf({ headers }: Pick<Reply, 'headers'>, query: URLSearchParams): boolean {
  return indexIn(headers) === Number(query.get('index'));
}

/** Whether the caller of a blocking query has not seen this remembered answer yet. */
export function isNewerThan(
  { headers, hidesLeader }: Pick<Reply, 'headers'> & Pick<Recalled, 'hidesLeader'>,
  query: URLSearchParams,
): boolean {
  const [index, seen] = [indexIn(headers), Number(query.get('index'))];
  // A caller with a higher index still has the answer that names the leader.
  return hidesLeader ? index !== seen : index > seen;
}

/** Returns the response with the headers by which each API says that a result is old. */
export function fromMemory({ status, headers, body, ageMs }: Recalled): Reply {
  const older = (name: string) => ({ [name]: String(Math.round(Number(headers[name] ?? 0) + ageMs)) });
  const age =
    headers['x-consul-index'] === undefined
      ? older('x-manifest-staleness-ms')
      : { ...older('x-consul-lastcontact'), 'x-consul-knownleader': 'false' };
  const copyAge = headers['x-manifest-copy-age-ms'] === undefined ? {} : older('x-manifest-copy-age-ms');
  return { status, headers: { ...headers, ...age, ...copyAge, 'cache-control': 'no-store' }, body };
}
