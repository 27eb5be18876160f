import { isForeign } from '../../client/calls/call-errors.ts';
import { sleep, systemFacilities } from '../../client/calls/facilities.ts';
import { RegistryCalls } from '../../client/calls/registry-calls.ts';
import { restTransport } from '../../client/rest/rest-member.ts';
import { addressFrom } from '../../shared/base/loopback.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { ClusterStatus, ReadOptions, ReadResponse } from '../../shared/model/service.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { registryUrl } from '../registry-url.ts';
import { clockAheadMs, isFromLogin, mayLackData, respondingUrl } from './connection-facts.ts';
import { Packer } from './packing.ts';
import { limitedReader, refusalIn } from './refusal.ts';
import { isOutdated, packedUpdate, pauseAfter, type SharedView, send, sendView, unreadView } from './shared-view.ts';
import {
  type FeedConnection,
  firstConnection,
  type Request,
  repeatEveryMs,
  type View,
  type ViewUpdate,
} from './view.ts';

const monitorEveryMs = 2_000;
const responseTimeoutMs = 4_000;

/**
 * The timeout after a slow or failed response. On a slow connection, the service list of a large registry needs this
 * long.
 */
const slowResponseTimeoutMs = 16_000;

/**
 * If a response takes longer than this, the next request gets `slowResponseTimeoutMs`. The threshold is low, because
 * the client keeps half of a timeout for a second member.
 */
const slowFromMs = responseTimeoutMs / 4;

/**
 * If the last status is older than this, the computer slept or no page was visible, and the feed reads everything
 * again.
 */
const maxGapMs = 3 * monitorEveryMs + responseTimeoutMs;

/** The feed forgets a page that sends nothing for this long, because the page is closed, hidden or frozen. */
const maxSilenceMs = 5 * repeatEveryMs;

/**
 * The feed asks for the addresses of the members this often. A member can start while a page is open, and soon be the
 * only member that responds.
 */
const discoverEveryMs = 5_000;

/** The member responds to the long poll as soon as something changes, or after this time. Reports of callers do not end it. */
const pollMs = 10_000;

/** The shortest time between two reads of the same view, however often the registry changes. */
const refreshEveryMs = 300;

/**
 * Reads the data that all open pages of this browser show, and reads it again when the registry changes. A single long
 * poll detects the changes. The feed runs in a shared worker, because browsers allow only six connections to one
 * origin.
 */
export class Feed {
  readonly #calls: RegistryCalls;
  readonly #hasToken: boolean;
  readonly #onAbandoned: () => void;
  /** Maps the port of each page to the time of its last message. */
  readonly #ports = new Map<MessagePort, number>();
  readonly #views = new Map<string, SharedView>();
  #connection = firstConnection();
  #status: ClusterStatus | null = null;
  /**
   * The time at which the cluster last regained a leader, by the monotonic clock. Values that were read before may be
   * stale, because no leader confirmed them.
   */
  #ledAgainAtMs = 0;
  #revision = 0;
  /** The time at which a member last responded to a read, by the monotonic clock. */
  #readAtMs = Number.NEGATIVE_INFINITY;
  #retry = new AbortController();
  /**
   * This controller cancels all requests when the leader changes. Otherwise they would wait for the old leader until
   * they time out.
   */
  #sameLeader = new AbortController();
  #isMonitoring = false;
  #isPolling = false;

  /**
   * @param token is sent with all requests. The client sends it to another address only after that address has proved
   * to be a member of the cluster.
   * @param onAbandoned is called when the last page that shows data has stopped using the token
   */
  constructor(token: string | null = null, onAbandoned: () => void = () => {}) {
    this.#onAbandoned = onAbandoned;
    this.#hasToken = token !== null;
    const transport: typeof restTransport = {
      ...restTransport,
      addressOf: (member) => addressFrom(location.hostname, restTransport.addressOf(member)),
    };
    const settings = { authToken: token, timeoutMs: responseTimeoutMs, retries: 0, discoverEveryMs };
    this.#calls = new RegistryCalls(transport, [registryUrl()], settings);
  }

  get isIdle(): boolean {
    return this.#views.size === 0;
  }

  get isRefused(): boolean {
    return this.#connection.refusal !== null;
  }

  get #hasNoLeader(): boolean {
    return this.#status?.leader === null;
  }

  /** This is true if the cluster has a leader, and all shown values were read after the last period without one. */
  get #isLed(): boolean {
    const views = [...this.#views.values()].filter(({ last }) => last !== null);
    return !this.#hasNoLeader && views.every(({ lastAtMs }) => lastAtMs >= this.#ledAgainAtMs);
  }

  /** This is true if any page shows data from the registry, even while another query, such as a new search, fails. */
  get #hasServices(): boolean {
    return [...this.#views.values()].some(({ last }) => last?.type === 'loaded' && last.loaded.revision !== null);
  }

  /** Starts to serve the page at the other end of this port. */
  connect(port: MessagePort): void {
    port.onmessage = ({ data }: MessageEvent<Request>) =>
      data.type === 'leave' ? this.#leave(port) : this.#receive(port, data);
    // A crashed page sends no last message, but its port closes. In browsers without this event, `#forgetSilent` cleans
    // up.
    port.addEventListener('close', () => this.#forget(port));
    port.start();
  }

  /** Cancels all requests when the last page has left, so that nothing uses the token after a sign-out. */
  #leave(port: MessagePort): void {
    this.#forget(port);
    if (!this.isIdle) return;
    this.#cancelRequests();
    this.#onAbandoned();
  }

  #cancelRequests(): void {
    this.#sameLeader.abort();
    this.#sameLeader = new AbortController();
  }

  #receive(port: MessagePort, request: Request): void {
    this.#ports.set(port, performance.now());
    this.#forgetSilent();
    if (request.type === 'show') this.#show(port, request.views);
    if (request.type === 'retry') this.#retryNow();
    this.#report(port);
  }

  #show(port: MessagePort, views: ReadonlyMap<string, View>): void {
    // Wake the status monitor, which may still be in its pause from before the last page was closed.
    if (this.#views.size === 0) this.#retryNow();
    for (const key of [...this.#views.keys()]) if (!views.has(key)) this.#close(port, key);
    for (const [key, view] of views) if (!this.#views.get(key)?.ports.has(port)) this.#open(port, key, view);
  }

  #retryNow(): void {
    this.#retry.abort();
    this.#retry = new AbortController();
  }

  #open(port: MessagePort, key: string, view: View): void {
    let shared = this.#views.get(key);
    if (!shared) {
      shared = unreadView(view);
      this.#views.set(key, shared);
    }
    shared.ports.add(port);
    if (shared.last) sendView(port, shared.packer.all(), shared.last);
    void this.#refresh(key, shared);
    void this.#monitor();
    void this.#poll();
  }

  #close(port: MessagePort, key: string): void {
    const shared = this.#views.get(key);
    shared?.ports.delete(port);
    if (shared?.ports.size === 0) this.#views.delete(key);
  }

  #forget(port: MessagePort): void {
    this.#ports.delete(port);
    for (const key of [...this.#views.keys()]) this.#close(port, key);
  }

  /**
   * Forgets the pages that have stopped sending messages. If a page was only frozen, its next message reopens its
   * views.
   */
  #forgetSilent(): void {
    for (const [port, requestedAtMs] of this.#ports) {
      if (performance.now() - requestedAtMs > maxSilenceMs) this.#forget(port);
    }
  }

  /**
   * Polls any member for the cluster's status. This loop is the only source of the status, so all parts of a page
   * agree.
   */
  async #monitor(): Promise<void> {
    if (this.#isMonitoring) return;
    this.#isMonitoring = true;
    let isSlow = false;
    while (this.#views.size > 0) {
      const beganAtMs = performance.now();
      const tookMs = () => performance.now() - beganAtMs;
      try {
        this.#heard(await this.#calls.status({ timeoutMs: isSlow ? slowResponseTimeoutMs : responseTimeoutMs }));
        isSlow = tookMs() > slowFromMs;
      } catch (error) {
        // One request can fail although the members work, and a response can be delayed behind other reads. So the
        // connection counts as lost only if a second attempt with a longer timeout fails too, and no read has succeeded
        // meanwhile.
        const isFirst: boolean = !isSlow && this.#connection.state !== 'lost';
        isSlow = isFirst || this.#readAtMs > beganAtMs;
        const refusal = refusalIn(error, this.#hasToken);
        if (refusal) this.#connected({ refusal });
        else if (!isSlow) this.#connected({ state: 'lost', reason: errorText(error), needsLogin: isFromLogin(error) });
        else if (this.#readAtMs <= beganAtMs) this.#connected({ state: 'connecting' });
      }
      await sleep(systemFacilities, monitorEveryMs, this.#retry.signal);
      this.#forgetSilent();
    }
    this.#isMonitoring = false;
  }

  #heard(status: ClusterStatus): void {
    const heardAtMs = Date.now();
    const { state, heardAtMs: lastHeardAtMs, ledAtMs, isStatusOnly } = this.#connection;
    const wasAway = state !== 'live' || Math.abs(heardAtMs - lastHeardAtMs) > maxGapMs;
    const { clusterIdentity: before } = this.#connection;
    const clusterIdentity = status.cluster_identity ?? before;
    const isOtherCluster = before !== null && clusterIdentity !== before;
    // The first reads begin before the first status arrives, and they assume that the cluster has a leader.
    const isExpected = this.#status ? status.leader === this.#status.leader : status.leader !== null;
    const hasOtherLeader = isOtherCluster || !isExpected;
    if (this.#hasNoLeader && status.leader !== null) this.#ledAgainAtMs = performance.now();
    this.#status = status;
    // Wake the reads that are waiting to retry after a failure.
    if (wasAway || hasOtherLeader) this.#retryNow();
    if (hasOtherLeader) this.#cancelRequests();
    if (wasAway || hasOtherLeader) {
      // Read the views again: leases paused during the outage without a new revision. Adopt the member's revision even
      // if it is lower, which happens after the cluster has lost all its data.
      this.#revision = status.state.revision;
      this.#readAgain(({ last }) => isOtherCluster || (last !== null && status.leader !== null));
    } else if (status.state.revision > this.#revision) this.#changed(status.state.revision);
    for (const [key, shared] of this.#views) {
      if (shared.view.method === 'status') {
        shared.readAtMs = performance.now();
        this.#publish(shared, { type: 'loaded', key, loaded: { value: status, revision: null } }, Infinity, heardAtMs);
      } else if (isOtherCluster) {
        shared.last = null;
        shared.packer = new Packer();
      }
      // Without a leader, a value also counts as current, because the page then says that it shows the last known
      // state.
      const isLatest = !shared.isBusy && shared.view.everyMs === undefined && shared.revision >= this.#revision;
      if (shared.last && (isLatest || status.leader === null)) shared.upToDateAtMs = heardAtMs;
    }
    this.#connected({
      state: 'live',
      member: status.node,
      clusterIdentity,
      url: respondingUrl(status, this.#calls.workingMembers),
      heardAtMs,
      clockAheadMs: clockAheadMs(status, this.#connection.clockAheadMs, responseTimeoutMs),
      ledAtMs: this.#isLed ? heardAtMs : ledAtMs,
      reason: null,
      needsLogin: false,
      refusal: null,
      isStatusOnly: isStatusOnly && mayLackData(status),
    });
  }

  /** Long-polls the registry while any view is open, and refreshes the views after each change. */
  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    while (this.#views.size > 0) {
      const { signal } = this.#sameLeader;
      try {
        const longPoll = { after: this.#revision, waitMs: pollMs };
        const { revision } = await this.#calls.catalog({ limit: 1 }, { longPoll, signal });
        if (revision !== this.#revision) this.#changed(revision);
        // A verdict changes without a new revision: with time, and through `expect`, which also ends the long poll.
        else if (revision === longPoll.after) this.#readAgain(({ view }) => changesWithoutRevision(view));
        await sleep(systemFacilities, refreshEveryMs);
      } catch {
        // The status monitor reports the failure to the pages, and detects changes until the long poll works again.
        await sleep(systemFacilities, monitorEveryMs, signal);
      }
    }
    this.#isPolling = false;
  }

  #connected(changes: Partial<FeedConnection>): void {
    this.#connection = { ...this.#connection, ...changes };
    for (const port of this.#ports.keys()) this.#report(port);
  }

  #report(port: MessagePort): void {
    const views = [...this.#views.values()].filter(({ ports }) => ports.has(port));
    const isLoaded = views.length > 0 && views.every(({ last }) => last !== null);
    const upToDateAtMs = isLoaded ? Math.min(...views.map((shared) => shared.upToDateAtMs)) : null;
    const failure = views.find((shared) => shared.failure !== null)?.failure ?? null;
    const reason = this.#connection.reason ?? failure;
    send(port, { type: 'connection', connection: { ...this.#connection, upToDateAtMs, reason } });
  }

  #changed(revision: number): void {
    // A lower revision means that a new cluster has replaced the old one, so all views are outdated.
    const isOther = revision < this.#revision;
    this.#revision = revision;
    this.#readAgain((shared) => isOther || shared.revision < revision);
  }

  #readAgain(isOld: (shared: SharedView) => boolean): void {
    for (const [key, shared] of this.#views) {
      if (!isOld(shared)) continue;
      shared.outdated.abort();
      void this.#refresh(key, shared);
    }
  }

  async #refresh(key: string, shared: SharedView): Promise<void> {
    if (shared.isBusy || shared.view.method === 'status') return;
    shared.isBusy = true;
    const { everyMs } = shared.view;
    while (shared.ports.size > 0 && (isOutdated(shared) || everyMs !== undefined)) {
      if (!isOutdated(shared)) await pauseAfter(shared, everyMs ?? 0, shared.outdated.signal);
      await pauseAfter(shared, refreshEveryMs);
      await this.#refreshOnce(key, shared);
    }
    shared.isBusy = false;
  }

  /** Reads a view and sends it to its pages. After a failure, it waits until the next attempt is due. */
  async #refreshOnce(key: string, shared: SharedView): Promise<void> {
    shared.readAtMs = performance.now();
    shared.outdated = new AbortController();
    const beganAtMs = Date.now();
    const hadNoLeader = this.#hasNoLeader;
    const { signal } = this.#sameLeader;
    try {
      const { update, revision } = await this.#read(key, shared, signal);
      // Some calls ignore the signal, so discard a result that arrives after the leader has changed.
      signal.throwIfAborted();
      // Repeat a read that began before the cluster regained its leader, even the first read of a view. Otherwise the
      // page would show "No leader" until the registry changes.
      if (shared.readAtMs < this.#ledAgainAtMs) shared.outdated.abort();
      else if (revision >= this.#revision && shared.view.everyMs === undefined) shared.outdated = new AbortController();
      shared.isSlow = performance.now() - shared.readAtMs > slowFromMs;
      this.#publish(shared, update, revision, beganAtMs);
      const { ledAtMs, heardAtMs } = this.#connection;
      if (ledAtMs < heardAtMs && this.#isLed) this.#connected({ ledAtMs: heardAtMs });
    } catch (error) {
      // The page keeps its old value. Mark the view for another attempt, because without a leader no change would
      // trigger one.
      shared.outdated.abort();
      if (signal.aborted) return;
      shared.failure = errorText(error);
      shared.isSlow = true;
      const hasNothing = shared.last === null && hadNoLeader && !this.#hasServices;
      if (hasNothing && (await this.#respondsWithoutLeader())) this.#connected({ isStatusOnly: true });
      await sleep(systemFacilities, monitorEveryMs, this.#retry.signal);
    }
  }

  #publish(shared: SharedView, update: ViewUpdate, revision: number, upToDateAtMs: number): void {
    const { packed, added } = packedUpdate(update, shared.packer);
    const wasMissing = shared.last === null || shared.failure !== null;
    shared.last = packed;
    shared.lastAtMs = shared.readAtMs;
    shared.revision = revision;
    shared.upToDateAtMs = upToDateAtMs;
    shared.failure = null;
    for (const port of shared.ports) {
      sendView(port, added, packed);
      if (wasMissing) this.#report(port);
    }
  }

  /**
   * Asks for a fresh status to confirm that a member responds and has no leader. A read also fails if the last member
   * has just stopped, which the status monitor notices only seconds later.
   */
  async #respondsWithoutLeader(): Promise<boolean> {
    const status = await this.#calls.status().catch(() => null);
    return status !== null && mayLackData(status);
  }

  /**
   * Reads a view once. A final rejection becomes an update for the page. @throws Error if another attempt can succeed
   */
  async #read(
    key: string,
    { view: { method, args }, isSlow }: SharedView,
    signal: AbortSignal,
  ): Promise<{ readonly update: ViewUpdate; readonly revision: number }> {
    // Without a leader, use a stale read, so that the page shows the member's last known state.
    const consistency = this.#hasNoLeader ? 'stale' : undefined;
    const [owner, call] =
      method === 'locks' || method === 'sources'
        ? [this.#calls[method], this.#calls[method].list]
        : [this.#calls, this.#calls[method]];
    const read = call as (...args: unknown[]) => Promise<ReadResponse<unknown> | object>;
    // The client resolves some queries without a request, and their result has no revision, so remember the known one.
    const minRevision = this.#revision;
    try {
      const timeoutMs = isSlow ? slowResponseTimeoutMs : responseTimeoutMs;
      const result = await read.call(owner, ...argumentsOf({ method, args }, { consistency, timeoutMs, signal }));
      if (!('value' in result)) {
        return { update: { type: 'loaded', key, loaded: { value: result, revision: null } }, revision: Infinity };
      }
      const { value, revision, staleness_ms: staleMs } = result;
      if (revision > 0) this.#readAtMs = performance.now();
      // The staleness tells when the member lost its leader, which can be long before this page was opened.
      if (staleMs !== null && this.#hasNoLeader)
        this.#connected({ ledAtMs: Math.min(this.#connection.ledAtMs, Date.now() - staleMs) });
      const update: ViewUpdate = { type: 'loaded', key, loaded: { value, revision }, dueRevision: minRevision };
      return { update, revision: Math.max(revision, minRevision) };
    } catch (error) {
      // An error from a proxy is retried as well, because the request may work a moment later, or after a login.
      if (!(error instanceof RegistryError) || error.retryable || isForeign(error)) throw error;
      // The status monitor reports a missing token or missing TLS once for the whole page. It cannot notice a limited
      // reader, who may read the status.
      const refusal = refusalIn(error, this.#hasToken);
      if (refusal === limitedReader) this.#connected({ refusal });
      if (refusal) throw error;
      const update: ViewUpdate = { type: 'rejected', key, error: { code: error.code, message: error.message } };
      return { update, revision: minRevision };
    }
  }
}

function argumentsOf({ method, args }: View, options: ReadOptions): readonly unknown[] {
  // These two calls take their query among the options.
  if (method === 'overview' || method === 'dependencies') return [{ ...Object(args[0]), ...options }];
  if (method !== 'list' && method !== 'getInstances') return [...args, options];
  // The pages show the further environments too, which a lookup omits unless it asks for them.
  return [...args.slice(0, -1), { include_environment: allEnvironments, ...Object(args.at(-1)) }, options];
}

function changesWithoutRevision({ method, args }: View): boolean {
  if (method === 'history') return Object(args[0]).cluster_events === true;
  return ['overview', 'catalog', 'dependencies', 'why'].includes(method);
}
