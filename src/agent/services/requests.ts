/** This file has the requests that the agent serves itself, and writes their responses in Consul's format. */

import { errorText } from '../../shared/base/text/error-text.ts';
import { consulStatusOf, parseFlag, textHeaders } from '../../shared/consul/agent-api.ts';
import { invalid } from '../../shared/consul/fields.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { readJson } from '../json.ts';
import { RefusalError } from './member-calls.ts';

/** A request to `/v1/agent/…` whose `Host`, `Origin` and size have been checked. */
export interface AgentRequest {
  readonly method: string;
  /** The path as it was sent, with its percent escapes and without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The caller's own token, as in `HostRequest`. The agent's token is not filled in. */
  readonly token?: string | undefined;
  /** This field says whether the caller is on another machine, and so must prove its rights. */
  readonly isRemote?: boolean;
  readonly body: Buffer;
  /** The header `Accept`, which chooses the format of `agent/health/service`. */
  readonly accept?: string | undefined;
  /** Aborted when the caller has gone. */
  readonly signal?: AbortSignal | undefined;
}

export interface AgentResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string;
}

export function parseBody({ body }: AgentRequest): unknown {
  const value = readJson(new TextDecoder().decode(body));
  if (value === undefined) throw invalid('Request decode failed: the body is not valid JSON.');
  return value;
}

/** A parameter without a value is true. */
export function flagOf(query: URLSearchParams, name: string): boolean {
  return parseFlag(name, query.get(name) ?? undefined);
}

export function json(body: unknown, headers: Readonly<Record<string, string>> = {}): AgentResponse {
  return { status: 200, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) };
}

const statusOfCode: Readonly<Record<string, number>> = { service_not_found: 404, not_found: 501 };

export function errorResponse(error: unknown): AgentResponse {
  const own = error instanceof RegistryError ? (statusOfCode[error.code] ?? 400) : 500;
  const status = error instanceof RefusalError ? consulStatusOf(error.status) : own;
  return { status, headers: textHeaders, body: `${status === 403 ? 'Permission denied: ' : ''}${errorText(error)}` };
}
