/** What a row of the survey consists of, and the helpers that keep a row short. */

import type { Agent } from 'undici';
import type { Fleet, Seeded } from './fleet.ts';
import { fetchBytes, type HttpOptions, type Target } from './target.ts';

/** One repetition of a row. */
export interface Round {
  readonly target: Target;
  /** Requests go to the target or to an agent in front of it. */
  readonly at: Pick<Target, 'url' | 'dnsPort'>;
  /** Each row has connections of its own. */
  readonly connections: Agent;
  /** No other round at this target has the same number. Paths and bodies can contain it as `{n}`. */
  readonly n: number;
  /** The last group that a pattern has matched in this round. Paths and bodies can contain it as `{made}`. */
  readonly made: string;
}

export interface Reply {
  readonly text: string;
  /** The CPU time of the command or the client, which is added to that of the server. */
  readonly ownMs?: number;
}

/** A function returns what is wrong with the response, or `undefined`. */
export type Expected = RegExp | ((text: string) => string | undefined);

export interface Row {
  readonly kind: 'read' | 'write' | 'command';
  readonly send: (round: Round) => Promise<Reply>;
  readonly expected: Expected;
  /** This request prepares each round of a write or a command, and all rounds of a read. It is not measured. */
  readonly before?: Row;
  /** This request ends each round, so that the next round finds the same state. It is not measured either. */
  readonly undo?: Row;
  /** Returns the further processes whose CPU time counts, and starts them if necessary. */
  readonly helpers?: (target: Target) => Promise<readonly number[]>;
  /** The row that Consul gets, if it has such a request. */
  readonly inConsul?: Row;
  /** The request is meant to read the whole registry, although its response is short. */
  readonly readsAll?: true;
}

/**
 * A key is a route, a method or a command as the product's own table names it. A variant can follow after a comma. A text
 * in place of a row is the reason why the survey does not measure the request.
 */
export type Table = Readonly<Record<string, Row | string>>;

export type TableOf = (fleet: Fleet) => Table;

export const requestOf = (key: string): string => key.split(', ')[0] ?? '';

export function fill(template: string, { n, made }: Round): string {
  return template.replaceAll('{n}', String(n)).replaceAll('{made}', made);
}

/** Fills a body in the same way. The text `{number made}` becomes a number. */
export function fillJson<T>(body: T, round: Round): T {
  return body === undefined
    ? body
    : JSON.parse(fill(JSON.stringify(body).replaceAll('"{number made}"', '{made}'), round));
}

/** @param line is a method and a path, such as `GET /v1/services` */
export function http(line: string, expected: Expected, options: HttpOptions = {}): Row {
  const [method = '', path = ''] = line.split(' ');
  const send = async (round: Round) => {
    const filled = { ...options, body: fillJson(options.body, round) };
    return { text: String(await fetchBytes(round.connections, method, round.at.url + fill(path, round), filled)) };
  };
  return { kind: method === 'GET' ? 'read' : 'write', send, expected };
}

export const after = (before: Row, row: Row): Row => ({ ...row, before });

/** Consul gets the same request, unless another one is given. */
export const shared = (row: Row, inConsul = row): Row => ({ ...row, inConsul });

export const undone = (row: Row, undo: Row): Row => ({ ...row, undo });

export const readingAll = (row: Row): Row => ({ ...row, readsAll: true });

/** Finds the id that an instance has in Manifest's own API. The id from Consul's API has a suffix there. */
export const nativeIdOf = ({ service, id }: Seeded): Row =>
  http(`GET /v1/services/${service}/instances?fields=id`, new RegExp(`"(${id}[\\w-]*)"`));

export const empty = /^$/;

/** These patterns find the seeded values in a response of any format. */
const patterns = {
  id: /instance-\d{6}/g,
  service: /service-\d{6}/g,
  address: /127\.1\.\d\d?\.\d+/g,
  file: /file-\d+/g,
  key: /key-\d{6}/g,
  folder: /folder-\d{6}/g,
} as const;

type Kind = keyof typeof patterns;

function valuesOf(kind: Kind, items: readonly (Seeded | string)[]): ReadonlySet<string> {
  return new Set(items.flatMap((item) => JSON.stringify(item, [kind]).match(patterns[kind]) ?? []));
}

function compare(kind: Kind, items: readonly (Seeded | string)[], allowsOthers: boolean): Expected {
  return (text) => {
    const [wanted, found] = [valuesOf(kind, items), new Set(text.match(patterns[kind]))];
    if (wanted.size === 0) return 'comes from a row that expects nothing';
    const missing = [...wanted].find((value) => !found.has(value));
    const other = allowsOthers ? undefined : [...found].find((value) => !wanted.has(value));
    return missing ? `lacks ${missing}` : other && `has ${other}`;
  };
}

/** The response must have the values of these instances or keys, and no other value of the kind. */
export const only = (kind: Kind, items: readonly (Seeded | string)[]): Expected => compare(kind, items, false);

/** The response must have the values of these instances or keys, and can have others. */
export const including = (kind: Kind, items: readonly (Seeded | string)[]): Expected => compare(kind, items, true);

/** The response must have this many different values of the kind. */
export function counting(kind: Kind, count: number): Expected {
  return (text) => {
    const { size } = new Set(text.match(patterns[kind]));
    return size === count ? undefined : `has ${size} values of the kind "${kind}" instead of ${count}`;
  };
}

/** Returns the first group of a pattern's match. @throws if the response is not the expected one */
export function check({ expected }: Row, text: string): string {
  const problem = expected instanceof RegExp ? !expected.test(text) && `does not match ${expected}` : expected(text);
  if (problem) throw new Error(`The response ${problem}: ${text.slice(0, 300)}`);
  return (expected instanceof RegExp && expected.exec(text)?.[1]) || '';
}
