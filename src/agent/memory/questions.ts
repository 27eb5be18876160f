import { createHash } from 'node:crypto';
import querystring from 'node:querystring';
import { dnsQueryPath } from '../../shared/listeners/agent-protocol.ts';
import { parseName, type ServiceName } from '../../shared/listeners/dns-names.ts';
import { readQuery } from '../../shared/listeners/dns-packets.ts';
import { hasAnswers } from '../forward/dns-messages.ts';
import { parseObject } from '../json.ts';

/** A read whose response may be remembered. A DNS question is a read of the members' route for DNS. */
export interface Question {
  /** The hash of the token, and the target. */
  readonly key: string;
  /** The path and the query, without a token and without the parameters of a blocking query. */
  readonly target: string;
  /** The caller's own token. It is never saved. */
  readonly token: string | undefined;
}

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

export function questionOf(target: string, token: string | undefined): Question {
  const hash = token === undefined ? '' : createHash('sha256').update(token).digest('base64url');
  return { key: `${hash} ${target}`, target, token };
}

/** Returns the question of a saved key, or `null` if it was asked with a token, of which only the hash is known. */
export function savedQuestionOf(key: string): Question | null {
  return key.startsWith(' ') ? questionOf(key.slice(1), undefined) : null;
}

/** Only a name in DNS has `conditions` and `id`. */
export type AskedService = Pick<ServiceName, 'service' | 'datacenter' | 'conditions' | 'id'>;

const servicePath = /^(?:\/v1\/(?:health\/(?:service|checks)|catalog\/service)|(?:\/v1)?\/services)\/([^/]+)/;

/** Returns `null` if the question is not about one service. */
export function serviceOf(target: string): AskedService | null {
  const { pathname, searchParams } = new URL(target, 'http://member');
  if (pathname === dnsQueryPath) {
    const query = readQuery(Buffer.from(searchParams.get('dns') ?? '', 'base64url'), true);
    // The agent does not know the name of the members' region, so it passes on any region that the name has.
    const name = query && parseName(query.labels.slice(0, -1), '');
    return name?.kind === 'service' ? name : null;
  }
  const [, service] = servicePath.exec(pathname) ?? [];
  const datacenter = searchParams.get('dc') ?? searchParams.get('datacenter') ?? undefined;
  return service === undefined ? null : { service: querystring.unescape(service), datacenter };
}

/** Whether a label of a DNS name, or the name or value of a parameter, can ask who leads a service. */
export function namesLeader(text: string): boolean {
  return /(?<![a-z\d-])leader(?![a-z\d-])/i.test(text);
}

export function isEmpty(target: string, { status, body }: Answer): boolean {
  if (target.startsWith(dnsQueryPath)) return !hasAnswers(body);
  return status === 404 || (body.length < 16 && /^(\[\]|\{\}|null)$/.test(String(body).trim()));
}

/**
 * Returns the answer of a new cluster together with what it lacks of the old answer, or `null` if it lacks
 * nothing. The names of services return one by one, and a proxy drops the routes of each name that it misses.
 * @param isVoid whether the fresh answer counts as empty
 */
export function withOldResult(target: string, fresh: Answer, old: Answer, isVoid: boolean): Answer | null {
  if (isEmpty(target, old)) return null;
  // The new index lets the caller's next blocking query wait at the new cluster.
  const headers = { ...old.headers, ...fresh.headers };
  if (isVoid || isEmpty(target, fresh)) return { ...old, headers };
  if (!listsNames(target)) return null;
  const [names, oldNames] = [parseObject(fresh.body), parseObject(old.body)];
  if (Object.keys(oldNames).every((name) => Object.hasOwn(names, name))) return null;
  return { ...old, headers, body: Buffer.from(JSON.stringify({ ...oldNames, ...names })) };
}

export function listsNames(target: string): boolean {
  return /^\/v1\/catalog\/services(\?|$)/.test(target);
}

/**
 * Lowers the index of an answer that the agent has altered. With the member's index, the caller's next blocking query would
 * wait for a further change, and so would not get the member's own answer.
 */
export function provisional<T extends Answer>(answer: T): T {
  const headers = { ...answer.headers };
  for (const name of ['x-consul-index', 'x-manifest-index']) {
    if (Number(headers[name]) > 1) headers[name] = String(Number(headers[name]) - 1);
  }
  return { ...answer, headers };
}
