import { createSecureContext } from 'node:tls';
import {
  Client,
  type ClientOptions,
  connectivityState,
  credentials,
  Metadata,
  type MethodDefinition,
} from '@grpc/grpc-js';
import { maxTimerMs } from '../../shared/base/clock.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { withoutPort } from '../../shared/base/text/brackets.ts';
import { clientTlsOptions } from '../../shared/base/trust.ts';
import { locksServiceName } from '../../shared/grpc-messages/locks.ts';
import {
  clusterServiceName,
  gatewayServiceName,
  registryServiceName,
  serviceOf,
} from '../../shared/grpc-messages/protocol.ts';
import { sourcesServiceName } from '../../shared/grpc-messages/sources.ts';
import { fromWatchResponse, type WatchRequest, type WatchResponse } from '../../shared/grpc-messages/watch-messages.ts';
import type { StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { CallOptions, ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { type CaSource, caIn } from '../calls/member.ts';
import { PlaintextGuard } from '../calls/plaintext-guard.ts';
import type { AbortableSockets } from './abortable-connections.ts';
import { Connection } from './connection.ts';
import { failureOf, isSilence } from './failures.ts';

/**
 * Numbers in metadata take over five times as many bytes as in JSON. A page can have 56 MB, and a page of the history
 * twice as much.
 */
export const maxResponseBytes = 128 * 1024 * 1024;

const channelOptions: ClientOptions = {
  'grpc.max_receive_message_length': maxResponseBytes,
  // A restarted member must be found soon; the library's own waits grow to two minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2_000,
  // A member that restarts in another container has a new address; the library looks it up again after 30 s.
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  // The library asks for DNS TXT records. Without a response, this keeps the process alive for half a minute.
  'grpc.service_config_disable_resolution': 1,
  // Pings detect a machine that has disappeared without closing its connections. Proxies built on grpc-go accept this
  // rate: they count only pings without data in between, and watches get an event every 15 s.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // Calls move on to another member by this client's own rules, which know what is safe to repeat.
  'grpc.enable_retries': 0,
  // Members are on the local network. Container engines set http_proxy in every container.
  'grpc.enable_http_proxy': 0,
  // Otherwise a new channel would use the connection of an earlier one.
  'grpc.use_local_subchannel_pool': 1,
};

const serviceNames = [
  registryServiceName,
  clusterServiceName,
  gatewayServiceName,
  locksServiceName,
  sourcesServiceName,
];

const methods = Object.fromEntries(serviceNames.flatMap((name) => Object.entries(serviceOf(name))));

/** Can delay the decoding of a response, so that a long response does not keep other work waiting. */
type BeforeDecoding = (response: Buffer) => Promise<void> | undefined;

/** The time for a call that only finds out why a connection is not open. */
const probeTimeoutMs = 10;

/** Sends calls to one address, over one connection at a time. */
export class Channel {
  readonly #address: string;
  readonly #ca: CaSource;
  readonly #beforeDecoding: BeforeDecoding | undefined;
  /** The certificates that the current connection trusts. */
  #trusted: string | undefined;
  #connection: Connection;
  /** Earlier connections that still have calls. */
  readonly #replaced = new Set<Connection>();
  readonly #guard = new PlaintextGuard();
  #isClosed = false;

  constructor(address: string, ca?: CaSource, beforeDecoding?: BeforeDecoding) {
    this.#beforeDecoding = beforeDecoding;
    this.#address = address;
    this.#ca = ca;
    this.#connection = this.#connect();
  }

  /** @param name the name of a method in the protobuf files */
  call<Response>(name: string, request: unknown, options: CallOptions = {}): Promise<Response> {
    if (options.authToken === undefined || !this.#mustAskForTls) return this.#callNow(name, request, options);
    const beganMs = performance.now();
    return this.findRefusalOfPlaintext(options).then((refusal) => {
      if (refusal) throw refusal;
      const timeoutMs = options.timeoutMs && Math.max(1, Math.ceil(options.timeoutMs - (performance.now() - beganMs)));
      return this.#callNow(name, request, { ...options, timeoutMs });
    });
  }

  /** Returns why a token must not be sent, unless the connection has TLS, stays on this machine, or is served without TLS. */
  async findRefusalOfPlaintext({ timeoutMs, signal }: CallOptions): Promise<RegistryError | null> {
    if (!this.#mustAskForTls) return null;
    const ask = (): Promise<RegistryError | null> =>
      this.#callNow('Status', {}, { timeoutMs, signal }).then(() => null, refusalIn);
    return this.#guard.findRefusal(ask, signal);
  }

  get #mustAskForTls(): boolean {
    if (caIn(this.#ca) !== undefined || isLoopback(this.#address.replace(/:\d+$/, ''))) return false;
    // A new connection can lead to a member that has restarted with other options.
    const { client } = this.#connectionForCall();
    if (!this.#isClosed && client.getChannel().getConnectivityState(false) !== connectivityState.READY)
      this.#guard.forget();
    return this.#guard.mustAsk;
  }

  #callNow<Response>(name: string, request: unknown, options: CallOptions): Promise<Response> {
    return this.#send(methods[name] as MethodDefinition<unknown, Response>, request, options);
  }

  /** Calls a method that is not in Manifest's protobuf files. It sends no token. */
  callForeign<Response>(
    method: MethodDefinition<unknown, Response>,
    request: unknown,
    timeoutMs: number,
  ): Promise<Response> {
    return this.#send(method, request, { timeoutMs });
  }

  #send<Response>(
    method: MethodDefinition<unknown, Response>,
    request: unknown,
    options: CallOptions,
  ): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = method;
    const { signal, timeoutMs } = options;
    const connection = this.#connectionForCall();
    const decode = (bytes: Buffer): Response | Promise<Response> =>
      this.#beforeDecoding?.(bytes)?.then(() => responseDeserialize(bytes)) ?? responseDeserialize(bytes);
    return new Promise((resolve, reject) => {
      const call = connection.client.makeUnaryRequest(
        path,
        requestSerialize,
        decode,
        request,
        metadataOf(options),
        // The library throws an uncaught exception for a deadline that is too far away.
        timeoutMs === undefined ? {} : { deadline: Date.now() + Math.min(timeoutMs, maxTimerMs) },
        (error, response) => {
          signal?.removeEventListener('abort', cancel);
          // A load balancer may have dropped a connection that does not respond.
          if (error && isSilence(error)) this.#replace(connection);
          if (error) reject(failureOf(error, this.#address));
          else if (response === undefined) reject(new RegistryError('internal_error', 'The response is empty.'));
          else resolve(response);
        },
      );
      const cancel = connection.follow(call);
      signal?.addEventListener('abort', cancel);
      if (signal?.aborted) cancel();
    });
  }

  /** Ends without an error when the signal is aborted. */
  async *watch(request: WatchRequest, options: CallOptions): AsyncGenerator<StreamedEvent, void> {
    const { path, requestSerialize, responseDeserialize } = methods.Watch as MethodDefinition<unknown, WatchResponse>;
    const refusal = options.authToken === undefined ? null : await this.findRefusalOfPlaintext(options);
    if (refusal) {
      await this.#replaceIfSilent(this.#connection);
      if (options.signal?.aborted) return;
      throw refusal;
    }
    const metadata = metadataOf(options);
    const connection = this.#connectionForCall();
    const { client } = connection;
    const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, metadata);
    const cancel = connection.follow(call);
    options.signal?.addEventListener('abort', cancel);
    if (options.signal?.aborted) cancel();
    try {
      for await (const response of call) {
        const event = fromWatchResponse(response);
        if (event) yield event;
      }
    } catch (error) {
      if (!options.signal?.aborted) throw failureOf(error, this.#address);
    } finally {
      options.signal?.removeEventListener('abort', cancel);
      cancel();
      await this.#replaceIfSilent(connection);
    }
  }

  /**
   * Replaces a connection that did not open while a watch waited for it. After a network cut, the kernel's next attempt
   * to connect can be a minute away. Only the error of a call with a deadline tells this from a slow name lookup.
   */
  async #replaceIfSilent(connection: Connection): Promise<void> {
    if (this.#isClosed || connection !== this.#connection) return;
    if (connection.client.getChannel().getConnectivityState(false) !== connectivityState.CONNECTING) return;
    await this.call('Health', {}, { timeoutMs: probeTimeoutMs }).catch(() => {});
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of [this.#connection, ...this.#replaced]) connection.close();
  }

  /** Later calls get a new connection. Calls and watches that have begun stay on the old one. */
  #replace(old: Connection): void {
    if (this.#isClosed || old !== this.#connection) return;
    this.#replaced.add(old);
    old.whenIdle(() => {
      this.#replaced.delete(old);
      old.close();
    });
    this.#connection = this.#connect();
  }

  #connectionForCall(): Connection {
    if (this.#connection.hasTooManyCancelled || caIn(this.#ca) !== this.#trusted) this.#replace(this.#connection);
    return this.#connection;
  }

  #connect(): Connection {
    this.#trusted = caIn(this.#ca);
    return new Connection((sockets) => clientOf(this.#address, this.#trusted, sockets));
  }
}

/** Returns `null` if the error of a call without a token shows that the server serves calls without TLS. */
function refusalIn(error: RegistryError): RegistryError | null {
  // The call that has the token was not sent, so its outcome is known.
  if (error.code === 'outcome_unknown') return new RegistryError('service_unavailable', error.message);
  const isServed = ['unauthorized', 'forbidden', 'not_found'].includes(error.code);
  return isServed && error.details?.required !== 'tls' ? null : error;
}

function clientOf(address: string, ca: string | undefined, sockets: AbortableSockets): Client {
  const { target, options: own } = sockets.settingsFor(address);
  const options = { ...channelOptions, ...own };
  if (ca === undefined) return new Client(target, credentials.createInsecure(), options);
  const { checkServerIdentity, ...tls } = clientTlsOptions(Buffer.from(ca), withoutPort(address));
  const context = createSecureContext({ ...tls, ciphers: process.env.GRPC_SSL_CIPHER_SUITES });
  const secure = credentials.createFromSecureContext(context, checkServerIdentity && { checkServerIdentity });
  // The library always sends a server name, so a placeholder stands in for an IP address.
  return new Client(target, secure, {
    ...options,
    ...(!tls.servername && { 'grpc.ssl_target_name_override': 'manifest' }),
  });
}

function metadataOf({ requestId, idempotencyKey, authToken, source, visibility }: ServedOptions): Metadata {
  const metadata = new Metadata();
  if (requestId !== undefined) metadata.set('x-request-id', requestId);
  if (idempotencyKey !== undefined) metadata.set('idempotency-key', idempotencyKey);
  if (source) metadata.set('x-forwarded-for', `${source.isProxy ? 'unknown, ' : ''}${source.address}`);
  if (visibility?.ofAgent) metadata.set('x-manifest-environment', visibility.ofAgent);
  if (visibility?.ofAgent && visibility.isOwnSetting) metadata.set('x-manifest-own-environment', visibility.ofAgent);
  if (authToken !== undefined) metadata.set('authorization', `Bearer ${authToken}`);
  return metadata;
}
