import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { Ending } from '../../client/calls/ending.ts';
import { type Facilities, sleep, systemFacilities } from '../../client/calls/facilities.ts';
import { responseOf } from '../../client/rest/node-client.ts';
import type { OutgoingRequest } from '../../client/rest/requests.ts';
import { backoffMs, jittered } from '../../shared/base/backoff.ts';
import { proxyFor } from '../../shared/base/https-proxy.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { clientTlsOptions, datesAdvice } from '../../shared/base/trust.ts';
import { agentFor } from '../http-agents.ts';
import { OriginError } from '../origin-error.ts';
import { ConsulApi, type ConsulResponse, type SendOptions } from './consul-api.ts';

export type ConsulTls = Pick<https.RequestOptions, 'ca' | 'cert' | 'key' | 'servername' | 'rejectUnauthorized'>;

export interface ConsulAccess {
  readonly timeoutMs: number;
  readonly authToken: string | undefined;
  readonly tls: ConsulTls;
}

const firstPauseMs = 50;
const longestPauseMs = 2_000;

/** A rate limit counts as an outage if Consul accepts no request at all for this time. */
const patienceMs = 15_000;

/** Calls a real Consul for the sync and the import. It has Consul's settings for TLS, and slows down at a rate limit. */
export class ConsulClient extends ConsulApi {
  readonly #access: ConsulAccess;
  readonly #facilities: Facilities;
  readonly #agent: http.Agent;
  #acceptedAtMs = Number.NEGATIVE_INFINITY;

  constructor(url: string, access: ConsulAccess, facilities: Facilities = systemFacilities) {
    super([url], {}, 'set CONSUL_HTTP_TOKEN to a token that reads services, nodes and keys');
    this.#access = access;
    this.#facilities = facilities;
    this.#agent = agentFor(url);
  }

  /** Repeats a request after the status 429, so that the caller keeps what it has already read. */
  override async send(request: OutgoingRequest, options: SendOptions = {}): Promise<ConsulResponse> {
    const facilities = this.#facilities;
    const startMs = facilities.monotonicMs();
    for (let refusals = 0; ; refusals++) {
      const response = await this.#sendOnce(request, options);
      const nowMs = facilities.monotonicMs();
      if (response.status !== 429) this.#acceptedAtMs = nowMs;
      if (response.status !== 429 || nowMs - Math.max(startMs, this.#acceptedAtMs) >= patienceMs) return response;
      const askedMs = Math.min(1_000 * Number(response.headers?.get('retry-after')) || 0, patienceMs);
      const ownMs = jittered(backoffMs(firstPauseMs, longestPauseMs, refusals), facilities.random());
      await sleep(facilities, Math.max(askedMs, ownMs), options.signal);
    }
  }

  async #sendOnce(request: OutgoingRequest, { signal, waitMs = 0 }: SendOptions): Promise<ConsulResponse> {
    const timeoutMs = this.#access.timeoutMs + waitMs;
    const ending = new Ending([signal], timeoutMs);
    try {
      const response = await this.#open(request, ending.signal);
      const { status, headers } = responseOf(response, ending.signal);
      return { status, text: await text(response), headers };
    } catch (error) {
      const hasTimedOut = ending.signal.aborted && !signal?.aborted;
      throw hasTimedOut ? this.#silence(timeoutMs) : this.#failure(error);
    } finally {
      ending.release();
    }
  }

  #open(request: OutgoingRequest, signal: AbortSignal): Promise<IncomingMessage> {
    const { method, path, query, body } = request;
    const { authToken, tls } = this.#access;
    const headers = {
      accept: 'application/json',
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(authToken && { authorization: `Bearer ${authToken}` }),
    };
    const url = `${this.url}${path}${query?.size ? `?${query}` : ''}`;
    const options = {
      method,
      headers,
      signal,
      agent: this.#agent,
      ...tls,
      ...clientTlsOptions(tls.ca, tls.servername),
    };
    return new Promise((resolve, reject) => {
      const sent = (/^https:/i.test(url) ? https : http).request(url, options, resolve);
      sent.on('error', reject).end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  /** A proxy that cannot reach an internal address often keeps trying for longer than a request waits. */
  #silence(timeoutMs: number): OriginError {
    const isProxied = proxyFor(new URL(this.url), process.env) !== null;
    const hint = isProxied
      ? 'the proxy in HTTPS_PROXY may not reach Consul; to connect directly, add the host to NO_PROXY'
      : null;
    return new OriginError(`${this.url} did not respond within ${timeoutMs} ms.`, 'unavailable', hint);
  }

  #failure(error: unknown): OriginError {
    const { code = '' } = error as NodeJS.ErrnoException;
    const cause = `${code} ${errorText(error)}`;
    const message = `${this.url} cannot be reached (${code || errorText(error)}).${datesAdvice(cause)}`;
    return new OriginError(message, 'unavailable', datesAdvice(cause) ? null : tlsHint(cause), { cause: error });
  }
}

function tlsHint(cause: string): string | null {
  if (/alert (bad certificate|certificate required|unknown ca)/.test(cause))
    return 'set CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY to a certificate that Consul accepts, and its key';
  if (cause.includes('ALTNAME'))
    return 'set CONSUL_TLS_SERVER_NAME to a name in the certificate of Consul, such as server.dc1.consul';
  if (/CERT|LEAF_SIGNATURE/.test(cause)) return 'set CONSUL_CACERT to a file with the CA of Consul';
  return /wrong version number|WRONG_VERSION/.test(cause) ? 'use http://, because this port has no TLS' : null;
}
