import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { type Facilities, systemFacilities } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { clientTlsOptions, datesAdvice } from '../../shared/base/trust.ts';
import { agentFor } from '../http-agents.ts';
import { OriginError, type OriginFailure } from '../origin-error.ts';
import { CredentialPlugin } from './credential-plugin.ts';
import type { ClusterAccess, KubeCredentials } from './kubeconfig.ts';
import { type EndpointSlice, type KubernetesObject, manager, pathOf, type Resource } from './objects.ts';

/** The server ends each watch after this time, so a connection that is silent for longer is broken. */
const watchSeconds = 20;
export const silenceMs = (watchSeconds + 10) * 1_000;
const pageSize = 500;
/** A wrong `Retry-After` from a proxy must not stop the sync for hours. */
const maxRetryAfterSeconds = 300;

export interface ResourceSelection {
  readonly resource: Resource;
  /** `null` selects all namespaces. */
  readonly namespace: string | null;
  readonly labelSelector: string;
}

export interface ObjectEvent<Item> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK';
  readonly object: Item;
}

/** A failed request to Kubernetes. */
export class KubernetesError extends OriginError {
  /** The HTTP status is `null` if no response arrived. */
  readonly status: number | null;
  /** The server has asked for this pause before the next request. It is 0 if the server has asked for none. */
  readonly retryAfterMs: number;

  constructor(message: string, status: number | null, failure: OriginFailure, hint: string | null, retryAfterMs = 0) {
    super(message, failure, hint);
    this.status = status;
    this.retryAfterMs = retryAfterMs;
  }
}

interface Call {
  readonly verb: 'list' | 'watch' | 'patch' | 'delete';
  readonly resource: Resource;
  readonly namespace: string | null;
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly signal: AbortSignal;
}

/** The four requests that the sync sends to the API server. All of them fail with an `OriginError`. */
export class KubernetesApi implements Disposable {
  readonly #access: ClusterAccess;
  readonly #protocol: typeof http | typeof https;
  readonly #agent: http.Agent;
  readonly #plugin: CredentialPlugin | undefined;

  constructor(access: ClusterAccess, facilities: Facilities = systemFacilities) {
    this.#access = access;
    this.#protocol = access.server.startsWith('https:') ? https : http;
    this.#agent = agentFor(access.server);
    this.#plugin = access.plugin && new CredentialPlugin(access.plugin, access.description, facilities);
  }

  /** Reads all pages of a list, and returns them with the version at which a watch continues. */
  async list<Item>(selection: ResourceSelection, signal: AbortSignal): Promise<{ items: Item[]; version: string }> {
    const items: Item[] = [];
    const query: Record<string, string> = { labelSelector: selection.labelSelector, limit: String(pageSize) };
    const call: Call = { ...selection, verb: 'list', query, signal };
    for (;;) {
      const page = parsed(await this.#send(call));
      // Any other response must not pass for an empty list, which would remove all instances.
      if (!page?.kind?.endsWith('List') || !page.metadata?.resourceVersion) throw this.#notKubernetes(200);
      items.push(...((page.items ?? []) as Item[]));
      if (!page.metadata.continue) return { items, version: page.metadata.resourceVersion };
      query.continue = page.metadata.continue;
    }
  }

  /**
   * Reports the changes after `version`, until the server ends the watch.
   * @throws KubernetesError with the status 410 if the server no longer has this version
   */
  async watch<Item extends KubernetesObject>(
    selection: ResourceSelection,
    version: string,
    listener: { onOpen(): void; onEvent(event: ObjectEvent<Item>): void },
    signal: AbortSignal,
  ): Promise<void> {
    const query = {
      labelSelector: selection.labelSelector,
      watch: 'true',
      allowWatchBookmarks: 'true',
      timeoutSeconds: String(watchSeconds),
      resourceVersion: version,
    };
    const call: Call = { ...selection, verb: 'watch', query, signal };
    try {
      const response = await this.#open(call);
      listener.onOpen();
      let rest = '';
      for await (const chunk of response.setEncoding('utf8')) {
        const lines = (rest + chunk).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines.filter((each) => each.trim() !== '')) {
          const event = JSON.parse(line);
          if (event.type === 'ERROR') {
            const { code, message, details } = event.object;
            throw this.#refusal(call, code, message, details?.retryAfterSeconds);
          }
          listener.onEvent(event);
        }
      }
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /** Creates or replaces a slice with server-side apply. */
  async apply(slice: EndpointSlice, signal: AbortSignal): Promise<void> {
    const { name, namespace } = slice.metadata;
    const body = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', ...slice };
    const query = { fieldManager: manager, force: 'true' };
    await this.#send({ verb: 'patch', resource: 'endpointslices', namespace, name, query, body, signal });
  }

  /** Deletes a slice. It is no error if the slice is already gone. */
  async delete({ metadata: { name, namespace } }: EndpointSlice, signal: AbortSignal): Promise<void> {
    await this.#send({ verb: 'delete', resource: 'endpointslices', namespace, name, signal }).catch((error) => {
      if (!(error instanceof KubernetesError && error.status === 404)) throw error;
    });
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
    this.#plugin?.[Symbol.dispose]();
  }

  async #send(call: Call): Promise<string> {
    try {
      return await text(await this.#open(call));
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /** If the server refuses the credentials of a plugin, the request is sent once more with new credentials. */
  async #open(call: Call, mayRenew = true): Promise<IncomingMessage> {
    const credentials = this.#plugin
      ? await unlessAborted(this.#plugin.credentials(), call.signal)
      : this.#access.credentials();
    const response = await this.#request(call, credentials);
    const status = response.statusCode ?? 0;
    if (status < 300) return response;
    const message = parsed(await text(response))?.message;
    if (status === 401 && mayRenew && this.#plugin?.reject(credentials)) return this.#open(call, false);
    throw this.#refusal(call, status, message, response.headers['retry-after']);
  }

  #request(call: Call, { token, cert, key }: KubeCredentials): Promise<IncomingMessage> {
    const { verb, resource, namespace, name, query, body, signal } = call;
    const { server, ca, serverName } = this.#access;
    const url = `${server}${pathOf(resource, namespace)}${name ? `/${name}` : ''}?${new URLSearchParams(query)}`;
    const headers = {
      accept: 'application/json',
      'user-agent': manager,
      ...(token && { authorization: `Bearer ${token}` }),
      ...(body && { 'content-type': 'application/apply-patch+yaml' }),
    };
    const method = verb === 'list' || verb === 'watch' ? 'GET' : verb.toUpperCase();
    const tls = { ...clientTlsOptions(ca, serverName), cert, key };
    return new Promise((resolve, reject) => {
      const options = { method, headers, signal, agent: this.#agent, timeout: silenceMs, ...tls };
      const sent = this.#protocol.request(url, options, resolve);
      sent.on('timeout', () => sent.destroy(new Error(`no data for ${silenceMs / 1_000} s`)));
      sent.on('error', reject).end(body && JSON.stringify(body));
    });
  }

  #refusal(
    { verb, resource, namespace }: Call,
    status: number,
    message: string | undefined,
    retryAfter: unknown,
  ): KubernetesError {
    const { server, description } = this.#access;
    if (status === 401) {
      const hint = this.#plugin
        ? 'check that the credential plugin signs in as a user whom this cluster knows'
        : 'the token or certificate has expired, or belongs to another cluster; replace it';
      const text = `Kubernetes at ${server} does not accept the credentials of ${description}`;
      return new KubernetesError(text, status, 'unauthorized', hint);
    }
    const isPassing = status >= 500 || status === 429 || status === 410;
    if (!isPassing && status !== 403 && (message === undefined || verb === 'list')) return this.#notKubernetes(status);
    const text = `Kubernetes refused to ${verb} ${resource}: ${message ?? `status ${status}`}`;
    if (isPassing) return new KubernetesError(text, status, 'unavailable', null, retryAfterMsOf(retryAfter));
    if (status !== 403) return new KubernetesError(text, status, 'unexpected', null);
    const verbs = verb === 'list' || verb === 'watch' ? '"list" and "watch"' : '"create", "patch" and "delete"';
    const role =
      namespace === null
        ? 'a ClusterRole, or limit the sync with --namespace'
        : `a Role in "${namespace}", or remove that namespace from the sync's options if it was deleted`;
    return new KubernetesError(text, status, 'unauthorized', `grant ${verbs} on ${resource} with ${role}`);
  }

  #notKubernetes(status: number): KubernetesError {
    const { server, description } = this.#access;
    const text = `${server} does not respond like a Kubernetes API server of version 1.21 or newer (status ${status})`;
    return new KubernetesError(text, status, 'misconfigured', `check the server in ${description}`);
  }

  #failure(error: unknown): OriginError {
    if (error instanceof OriginError) return error;
    const { server, description } = this.#access;
    const { code = '' } = error as NodeJS.ErrnoException;
    const cause = errorText(error).trim() || code;
    if (/CERT|SIGNATURE/.test(code)) {
      const hint = code.includes('ALTNAME')
        ? `set tls-server-name in ${description} to a name that the certificate has`
        : datesAdvice(code).trim() || `check that ${description} has the CA of this cluster`;
      return new KubernetesError(`the certificate of ${server} is not trusted: ${cause}`, null, 'misconfigured', hint);
    }
    const hint = `check that the API server runs, and that ${description} has its address`;
    return new KubernetesError(`Kubernetes at ${server} cannot be reached: ${cause}`, null, 'unavailable', hint);
  }
}

/** Kubernetes sends `Retry-After` in seconds, and never as a date. */
function retryAfterMsOf(seconds: unknown): number {
  return Number(seconds) > 0 ? Math.min(Number(seconds), maxRetryAfterSeconds) * 1_000 : 0;
}

/** Stops waiting for work that other callers share. */
function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener('abort', abort);
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
    if (signal.aborted) abort();
  });
}

interface ResponseBody {
  readonly kind?: string;
  readonly message?: string;
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
  readonly items?: readonly unknown[] | null;
}

function parsed(body: string): ResponseBody | null {
  try {
    return JSON.parse(body);
  } catch {
    return null;
  }
}
