/**
 * Serves one aggregated discovery stream of xDS, in the variant "state of the world": each request lists all resources
 * of one type that the client wants. Requests and changes only mark what is due, and one loop sends it. So a client
 * that reads slowly skips the states in between.
 *
 * A gRPC client opens one xDS stream, and lists the names that it dials. For each name, the member sends a listener and
 * a cluster, which have its settings, and an assignment, which has the endpoints. The pipeline checks the client's right
 * with the first request and not with the headers, because most clients can send a token only in that request.
 *
 * Envoy has its own listeners and clusters, and needs only assignments. If it asks for all listeners or all clusters, it
 * gets an empty list, because it would otherwise wait for a timeout before it starts.
 *
 * All streams that want a service share one watch. A change only marks the service's names as due in each stream. The
 * streams then wait in the lane `watch`, and read the assignment as a listing, so it is encoded once for each
 * name, region and zone. A stream sends nothing while its client has not read the previous response.
 *
 * A member that has not caught up with a leader since its start ends each stream at once, unless it answers from its
 * disk. A drained member keeps serving its streams until it stops.
 */

import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/model/advice/sentences.ts';
import type { Following } from '../../../shared/model/xds/following.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Call } from '../call.ts';
import type { ApiMetrics, XdsResourceType } from '../metrics/api-metrics.ts';
import { operations } from '../operations.ts';
import { unlessStuck } from '../stopping.ts';
import { Assignments } from './assignments.ts';
import { type DiscoveryRequest, resourceTypes, type XdsMessages } from './messages.ts';
import { Nonces } from './nonces.ts';
import { type EmptyName, explainEmptyName } from './omissions.ts';
import { peerOf, shownText, type XdsPeer } from './peer.ts';
import type { ReportKind, XdsProblemLog } from './reports.ts';
import { Routes } from './routes.ts';

/** How many resources of one type a stream can ask for. */
export const maxNames = 1_000;

/** The first request can carry the token, so a stream without it is anonymous, and must not stay open for long. */
export const firstRequestMs = 5_000;

/**
 * A response counts as the stream's own memory if the client has not read it after this time. Counting it at once would
 * count a large shared response for each of a thousand healthy clients.
 */
const sharedForMs = 1_000;

/** The estimated memory of a name besides its text: its part of a response, or the subscription to its service. */
const bytesPerName: Readonly<Record<XdsResourceType, number>> = { listener: 800, cluster: 200, assignment: 2_000 };

const maxLoggedCharacters = 500;

/** A finding quotes this much of a name, because members send their findings to each other every second. */
const maxQuotedCharacters = 120;

/** This name stands for all resources of a type, and so does a first request without names. */
const wildcard = '*';

const typesByUrl = new Map(Object.entries(resourceTypes).map(([type, url]) => [url, type as XdsResourceType]));

/** The gRPC call that carries a stream. */
export interface XdsTransport {
  readonly call: Call;
  /** Returns the next request, or `null` if the client sends no more. */
  receive(): Promise<DiscoveryRequest | null>;
  /** Sends the parts as one message. Returns a promise only if the client has yet to read it. */
  send(parts: readonly Uint8Array[]): Promise<void> | undefined;
}

/** What all streams of a member share. */
export interface XdsShared {
  readonly messages: XdsMessages;
  readonly reports: XdsProblemLog;
  /** The name of this cluster's region. */
  readonly datacenter: string;
  readonly metrics: ApiMetrics | undefined;
  /** Notes a client without a valid token for the status. */
  readonly rejected: ((client: string) => void) | undefined;
}

/** The last request of one type. */
interface Subscribed {
  readonly names: ReadonlySet<string>;
  readonly release: () => void;
}

/**
 * Resolves when the client has stopped sending, and has been sent all that it asked for.
 * @throws RegistryError
 */
export async function serveXds(transport: XdsTransport, shared: XdsShared): Promise<void> {
  const stream = await XdsStream.open(transport, shared);
  if (!stream) return;
  shared.metrics?.xds.streams(1);
  try {
    await stream.serve();
  } finally {
    shared.metrics?.xds.streams(-1);
  }
}

const lacksToken = (error: unknown): boolean => error instanceof RegistryError && error.code === 'unauthorized';

function clientText({ nodeId }: XdsPeer, { client }: Call): string {
  return nodeId === '' ? client : `${nodeId} at ${client}`;
}

/** The usual message advises a header, which a bootstrap file cannot set. */
function withoutValidToken({ isEnvoy }: XdsPeer): RegistryError {
  const fix = isEnvoy
    ? 'Put a token that can read into "node.metadata.token", and restart Envoy.'
    : 'Create the file with "chora-manifest xds-bootstrap --client-token-file FILE", and restart the client.';
  return new RegistryError('unauthorized', `The xDS bootstrap file of this client has no valid token. ${fix}`);
}

function firstRequest(transport: XdsTransport): Promise<DiscoveryRequest | null> {
  return new Promise((resolve, reject) => {
    const message = `An xDS client must send its first request within ${firstRequestMs / 1_000} s. Open a new stream.`;
    const timer = setTimeout(() => reject(new RegistryError('service_unavailable', message)), firstRequestMs);
    void transport
      .receive()
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}

function* encodingAll<T>(resources: Iterable<T>, encode: (resource: T) => Uint8Array): Sliced<Uint8Array> {
  const parts: Uint8Array[] = [];
  for (const resource of resources) {
    parts.push(encode(resource));
    if (slice.isOver()) yield;
  }
  return Buffer.concat(parts);
}

class XdsStream {
  readonly #transport: XdsTransport;
  readonly #shared: XdsShared;
  readonly #peer: XdsPeer;
  readonly #following: Following;
  readonly #assignments: Assignments;
  readonly #routes: Routes;
  readonly #subscribed = new Map<XdsResourceType, Subscribed>();
  /** Clusters never change, so they are due only when the client changes their names. */
  #areClustersDue = false;
  readonly #nonces = new Nonces();
  #isReceiving = true;
  #failure: { readonly error: unknown } | null = null;
  /** This callback is set while the loop in `serve` waits. */
  #resume: (() => void) | null = null;

  /** Reads the first request, and checks the client's right. Returns `null` if the client sends no request. */
  static async open(transport: XdsTransport, shared: XdsShared): Promise<XdsStream | null> {
    const first = await firstRequest(transport);
    if (!first) return null;
    const { call } = transport;
    const peer = peerOf(first.node);
    if (peer.token !== undefined) call.presentToken(peer.token);
    let stream: XdsStream | undefined;
    const subscriber = {
      agent: peer.agent,
      changed: (service: string) => stream?.changed(service),
      failed: (error: unknown) => stream?.fail(error),
    };
    let following: Following;
    try {
      following = await call.run(operations.follow, subscriber, { consistency: 'stale' });
    } catch (error) {
      if (!lacksToken(error)) throw error;
      shared.rejected?.(clientText(peer, call));
      throw withoutValidToken(peer);
    }
    following.keep(2 * (peer.token?.length ?? 0));
    stream = new XdsStream(transport, shared, peer, following);
    await stream.#handle(first);
    return stream;
  }

  private constructor(transport: XdsTransport, shared: XdsShared, peer: XdsPeer, following: Following) {
    const { call } = transport;
    this.#transport = transport;
    this.#shared = shared;
    this.#peer = peer;
    this.#following = following;
    const reading = {
      following,
      client: call.client,
      datacenter: shared.datacenter,
      wake: () => this.#wake(),
      afterRead: () => call.setWaitingResponse(0),
    };
    this.#routes = new Routes({ ...reading, keepsEndpoints: () => this.#assignments.isKeeping });
    this.#assignments = new Assignments({
      ...reading,
      messages: shared.messages,
      metrics: shared.metrics,
      region: peer.region,
      zone: peer.zone,
      awaitsEachName: peer.isEnvoy,
      fail: (error) => this.fail(error),
      invalidName: (name) => this.#report('invalidName', { resource: this.#shown(name) }),
      noEndpoints: (empty) => this.#explain(empty),
    });
  }

  async serve(): Promise<void> {
    const { call } = this.#transport;
    const aborted = () => this.fail(call.endReason);
    if (call.signal.aborted) aborted();
    else call.signal.addEventListener('abort', aborted, { once: true });
    const receiving = this.#receive().catch((error) => this.fail(error));
    try {
      while (this.#isReceiving || this.#hasDue) {
        if (!this.#hasDue && !this.#failure) await this.#woken();
        // One change wakes thousands of streams. They wait in a lane, so that heartbeats are served in between.
        await processScheduler.waitInLane('watch', call.client);
        if (this.#failure) throw this.#failure.error;
        await this.#sendNext();
      }
    } catch (error) {
      if (lacksToken(error)) this.#shared.rejected?.(clientText(this.#peer, call));
      throw error;
    } finally {
      // A request that is being handled can still start a timer.
      this.#close();
      void receiving.then(() => this.#close());
    }
  }

  #close(): void {
    this.#routes.close();
    this.#assignments.close();
  }

  get #hasDue(): boolean {
    return this.#isDue('listener') || this.#isDue('cluster') || this.#isDue('assignment');
  }

  #isDue(type: XdsResourceType): boolean {
    if (this.#nonces.isPaused(type)) return false;
    if (type === 'cluster') return this.#areClustersDue;
    return type === 'listener' ? this.#routes.hasDue : this.#assignments.hasDue;
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  #wake(): void {
    this.#resume?.();
    this.#resume = null;
  }

  changed(service: string): void {
    this.#routes.changed(service);
    this.#assignments.changed(service);
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake();
  }

  async #receive(): Promise<void> {
    // A loop variable would keep the last request in memory until the next request comes.
    const handleNext = async () => {
      const request = await this.#transport.receive();
      if (request) await this.#handle(request);
      return request !== null;
    };
    while (!this.#failure && (await handleNext()));
    this.#isReceiving = this.#failure !== null;
    this.#wake();
  }

  async #handle(request: DiscoveryRequest): Promise<void> {
    const type = typesByUrl.get(request.type_url);
    // No resource refers to another type, so only a configuration of Envoy can ask for one.
    if (!type) return this.#report('otherType', { type: this.#shown(request.type_url) });
    const nonce = Number(request.response_nonce);
    const isRepeated = this.#nonces.noteAnswer(type, nonce);
    if (request.error_detail) this.#noteRejection(type, nonce, request.error_detail.message);
    else if (type === 'assignment') this.#assignments.noteAcceptance(nonce);
    if (request.resource_names.length > maxNames) throw this.#tooManyNames(request.resource_names.length);
    if (isRepeated && type === 'assignment' && this.#peer.isEnvoy) this.#serveWarmingClusters();
    await this.#subscribe(type, request);
    if (this.#isDue(type)) this.#wake();
  }

  /** A request with unchanged names only accepts or rejects a response. Responding to it would cause an endless loop. */
  async #subscribe(type: XdsResourceType, request: DiscoveryRequest): Promise<void> {
    const before = this.#subscribed.get(type);
    const names = new Set(request.resource_names);
    const wantsAll = type !== 'assignment' && (names.delete(wildcard) || (!before && names.size === 0));
    if (before?.names.size === names.size && [...names].every((name) => before.names.has(name))) return;
    if (wantsAll) this.#report('wildcard', { type });
    this.#nonces.pauseIfStale(type);

    before?.release();
    const bytes = request.resource_names.reduce((sum, name) => sum + bytesPerName[type] + 4 * name.length, 0);
    this.#subscribed.set(type, { names, release: this.#following.keep(bytes) });
    if (type === 'assignment') {
      if (!before) await this.#assignments.resume(request.version_info, names);
      this.#assignments.want(names);
      this.#routes.readAgain();
    } else if (type === 'listener') this.#routes.want(names, wantsAll, before ? undefined : request.version_info);
    else this.#areClustersDue = names.size > 0 || wantsAll;
  }

  /**
   * Envoy answers each response once, so a request that repeats a nonce means that its clusters have changed. A new or
   * changed cluster waits for its assignment even if Envoy already has that name, and the request does not say which
   * cluster waits. Envoy answers the repeated assignments with a new nonce, so there is no loop.
   */
  #serveWarmingClusters(): void {
    this.#nonces.pauseIfStale('assignment');
    this.#assignments.sendAgain();
  }

  #noteRejection(type: XdsResourceType, nonce: number, reason: string): void {
    if (!this.#nonces.noteRejection(type, nonce)) return;
    const cause = type === 'assignment' ? this.#assignments.noteRejection(nonce) : undefined;
    this.#shared.metrics?.xds.rejected(type);
    this.#report('rejection', { type, resource: cause && this.#shown(cause), reason: this.#shown(reason) });
    if (cause === undefined) return;
    const rejected = finding('xds-endpoints-rejected', [], this.#shorten(cause), this.#shorten(reason));
    this.#following.setOmission(cause, { finding: rejected });
  }

  #tooManyNames(names: number): RegistryError {
    this.#report('tooManyNames', { names, limit: maxNames });
    const message = `The client asks for ${names} names, and the limit is ${maxNames}. Close the channels that it no longer needs.`;
    return new RegistryError('payload_too_large', message);
  }

  /** Only the log and the status get the reason. The client gets the same response whatever the reason is. */
  #explain(empty: EmptyName): void {
    const omission = explainEmptyName(empty, {
      following: this.#following,
      tokenName: this.#transport.call.identity.name,
      shown: (text) => this.#shorten(text),
    });
    const isNew = this.#following.setOmission(empty.text, omission);
    if (omission && isNew) this.#shared.reports.addOmission(omission, this.#sender);
  }

  #shorten(text: string): string {
    return shownText(text, this.#peer.token, maxQuotedCharacters);
  }

  #report(kind: ReportKind, facts: object): void {
    this.#shared.reports.add(kind, { ...this.#sender, ...facts });
  }

  get #sender(): object {
    return { client: this.#transport.call.client, agent: this.#peer.agent };
  }

  #shown(text: string): string {
    return shownText(text, this.#peer.token, maxLoggedCharacters);
  }

  async #sendNext(): Promise<void> {
    // Each type is served once, so that a service that keeps changing cannot hold back the later types.
    const { messages } = this.#shared;
    const listeners = this.#isDue('listener') ? await this.#routes.take() : null;
    if (listeners) {
      const { version, routes } = listeners;
      await this.#sendAll('listener', version, routes, ({ text, policy }) => messages.listener(text, policy));
    }
    if (this.#isDue('cluster')) {
      this.#areClustersDue = false;
      await this.#sendAll('cluster', '1', this.#subscribed.get('cluster')?.names ?? [], (name) =>
        messages.cluster(name),
      );
    }
    if (this.#failure || !this.#isDue('assignment')) return;
    const batch = await this.#assignments.take();
    if (batch.parts.length === 0) return;
    const nonce = this.#nonces.issue('assignment');
    this.#assignments.noteResponse(nonce, batch);
    await this.#send('assignment', batch.version, nonce, batch.parts);
  }

  /** A response of these types must have all names, because a client deletes the resources that are missing. */
  async #sendAll<T>(
    type: 'listener' | 'cluster',
    version: string,
    resources: Iterable<T>,
    encode: (resource: T) => Uint8Array,
  ): Promise<void> {
    const part = await processScheduler.inSlices(encodingAll(resources, encode), this.#transport.call);
    await this.#send(type, version, this.#nonces.issue(type), [part]);
  }

  async #send(type: XdsResourceType, version: string, nonce: number, parts: readonly Uint8Array[]): Promise<void> {
    if (this.#failure) return;
    const { call } = this.#transport;
    // The signal follows a change of the token's rights only after a moment.
    call.requireValidToken();
    const unread = this.#transport.send([this.#shared.messages.head(type, version, String(nonce)), ...parts]);
    this.#shared.metrics?.xds.sent(type);
    if (!unread) return;
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    const counting = setTimeout(() => call.setWaitingResponse(bytes, true), sharedForMs);
    try {
      await unlessStuck(unread);
    } finally {
      clearTimeout(counting);
      call.setWaitingResponse(0);
    }
  }
}
