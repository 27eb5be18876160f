import { secondsOf, waitMsOf } from '../../shared/consul/go-duration.ts';
import type { LaneName } from './limits.ts';

/** What the method and the URL of a request say about how it must be forwarded. */
export interface RequestKind {
  /** The path as it was sent. */
  readonly rawPath: string;
  /** The path as a member reads it, without percent escapes. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly isRead: boolean;
  /** Whether the request belongs to Consul's API, whose errors are plain text. */
  readonly isConsul: boolean;
  /** Whether the request concerns keys or sessions. */
  readonly isForKeys: boolean;
  readonly createsSession: boolean;
  /** How long a blocking query waits for a change; `null` for other requests. */
  readonly waitMs: number | null;
  readonly lane: LaneName;
}

const consulPaths = /^\/v1\/(?:(?:kv|txn|query)(?:\/|$)|(?:acl|agent|catalog|event|health|session|status)\/.)/;
const keyPaths = /^\/v1\/(?:kv|txn|session)(?:\/|$)/;
const renewalPaths = /^\/v1\/session\/renew\/|\/heartbeats?$/;
const streamPaths = /^(?:\/v1)?\/(?:watch|mcp)\/?$/;

export function kindOf(method: string, target: string): RequestKind {
  const [, rawPath = '', search = ''] = /^([^?]*)\??(.*)$/s.exec(target) ?? [];
  const path = rawPath.replace(/%([0-7][\da-f])/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  const query = new URLSearchParams(search);
  const isRead = method === 'GET' || method === 'HEAD';
  const isForKeys = keyPaths.test(path);
  const isConsul = consulPaths.test(path);
  const blocks = isRead && Number(query.get('index')) > 0;
  const waitMs = blocks ? waitMsOf(secondsOf(query.get('wait') ?? '') ?? 0) : null;
  const waits = blocks || streamPaths.test(path) || (!isConsul && query.has('wait'));
  const isRenewal = !isRead && renewalPaths.test(path) && (!isConsul || path.startsWith('/v1/session/'));
  const lane = isRenewal ? 'renewal' : waits ? 'blocking' : 'request';
  const createsSession = /^\/v1\/session\/create\/?$/.test(path);
  return { rawPath, path, query, isRead, isConsul, isForKeys, createsSession, waitMs, lane };
}

/** Sets one parameter, and leaves the spelling of all others as it is. */
export function withParameter(target: string, name: string, value: string): string {
  const [, path = '', search = ''] = /^([^?]*)\??(.*)$/s.exec(target) ?? [];
  const others = search.split('&').filter((pair) => pair !== '' && !new URLSearchParams(pair).has(name));
  return `${path}?${[...others, `${name}=${encodeURIComponent(value)}`].join('&')}`;
}
