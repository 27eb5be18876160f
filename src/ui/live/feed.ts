import { addressFrom } from '../../base/loopback.ts';
import { errorText } from '../../base/text/error-text.ts';
import { isForeign } from '../../client/calls/call-errors.ts';
import { sleep, systemEnvironment } from '../../client/calls/environment.ts';
import { RegistryCalls } from '../../client/calls/registry-calls.ts';
import { restTransport } from '../../client/rest/rest-member.ts';
import { RegistryError } from '../../model/errors.ts';
import type { ClusterStatus, ReadResponse } from '../../model/service.ts';
import { registryUrl } from '../registry-url.ts';
import { Packer, type Portion } from './packing.ts';
import { refusalIn } from './refusal.ts';
import {
  type Connection,
  firstConnection,
  type Request,
  repeatEveryMs,
  type Update,
  type View,
  type ViewUpdate,
} from './view.ts';

const monitorEveryMs = 2_000;
const responseTimeoutMs = 4_000;

/** On a slow connection, the services of a large registry take longer. */
const slowResponseTimeoutMs = 16_000;

/** After a response that took longer, the next one gets more time. Another member gets half of it. */
const slowFromMs = responseTimeoutMs / 4;

/** After a longer time without a response, everything may have changed: the computer slept, or no page was visible. */
const longestGapMs = 3 * monitorEveryMs + responseTimeoutMs;

/** A page that is silent for longer is gone, hidden or frozen. */
const longestSilenceMs = 5 * repeatEveryMs;

/** A member can start while a page is open, and soon be the only one that responds. */
const discoverEveryMs = 5_000;

/** The member responds to the long poll as soon as something changes, or after this time. */
const pollMs = 25_000;

/** Shortest time between two reads of a view, however often the registry changes. */
const refreshEveryMs = 300;

/** One view, for all pages that show it. */
interface SharedView {
  readonly view: View;
  readonly ports: Set<MessagePort>;
  packer: Packer;
  last: ViewUpdate | null;
  /** When the last read began, by the monotonic clock. */
  readAtMs: number;
  /** The same for the read of the last value. */
  lastAtMs: number;
  /** The last value has all changes up to this revision. */
  revision: number;
  /** When the last value was up to date last, by the clock of the browser. */
  upToDateAtMs: number;
  /** Why the latest read failed. */
  failure: string | null;
  /** Whether the next read gets more time, because the last one failed or took long. */
  isSlow: boolean;
  /** Waits for its next turn, or is being read. */
  isBusy: boolean;
  /** Aborted when the registry has changed since the last read began. */
  outdated: AbortController;
}

/**
 * Reads what all open pages of this browser show, and reads it again when the registry changes. A single long poll tells it
 * when. It runs in a shared worker, because browsers allow only six connections to one origin.
 */
export class Feed {
  readonly #calls: RegistryCalls;
  readonly #hasToken: boolean;
  /** When each page sent its last request. */
  readonly #ports = new Map<MessagePort, number>();
  readonly #views = new Map<string, SharedView>();
  #connection = firstConnection();
  #status: ClusterStatus | null = null;
  /** When the cluster got a leader again, by the monotonic clock. Older values are only what a member knew without one. */
  #ledAgainAtMs = 0;
  #revision = 0;
  /** When a member last responded to a read, by the monotonic clock. */
  #readAtMs = Number.NEGATIVE_INFINITY;
  #retry = new AbortController();
  /** Aborted when the leader changes: requests that wait for the one before would wait until they time out. */
  #sameLeader = new AbortController();
  #isMonitoring = false;
  #isPolling = false;

  /** @param token for all requests. The client sends it to other addresses only after they proved to be members. */
  constructor(token: string | null = null) {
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

  /** Whether a leader has confirmed everything that the pages show. */
  get #isLed(): boolean {
    const views = [...this.#views.values()].filter(({ last }) => last !== null);
    return !this.#hasNoLeader && views.every(({ lastAtMs }) => lastAtMs >= this.#ledAgainAtMs);
  }

  /** Whether a page shows something of the registry. A new search can fail meanwhile. */
  get #hasServices(): boolean {
    return [...this.#views.values()].some(({ last }) => last?.type === 'loaded' && last.loaded.revision !== null);
  }

  /** Serves one page. */
  connect(port: MessagePort): void {
    port.onmessage = ({ data }: MessageEvent<Request>) => this.#receive(port, data);
    // A crashed page says no goodbye. Not all browsers have this event.
    port.addEventListener('close', () => this.#forget(port));
    port.start();
  }

  #receive(port: MessagePort, request: Request): void {
    this.#ports.set(port, performance.now());
    this.#forgetSilent();
    if (request.type === 'show') this.#show(port, request.views);
    if (request.type === 'retry') this.#retryNow();
    this.#report(port);
  }

  #show(port: MessagePort, views: ReadonlyMap<string, View>): void {
    // The monitor sleeps for a moment after the last page was closed.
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
      shared = {
        view,
        ports: new Set(),
        packer: new Packer(),
        last: null,
        readAtMs: Number.NEGATIVE_INFINITY,
        lastAtMs: Number.NEGATIVE_INFINITY,
        revision: 0,
        upToDateAtMs: 0,
        failure: null,
        isSlow: false,
        isBusy: false,
        outdated: new AbortController(),
      };
      shared.outdated.abort();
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

  /** If one of them was only frozen, its next request opens its views again. */
  #forgetSilent(): void {
    for (const [port, requestedAtMs] of this.#ports) {
      if (performance.now() - requestedAtMs > longestSilenceMs) this.#forget(port);
    }
  }

  /** Asks any member for its status, again and again. It is the only source of the status, so all parts of a page agree. */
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
        // One request can fail although the members work. Behind others, a response can take longer: the next one gets more time.
        const isFirst: boolean = !isSlow && this.#connection.state !== 'lost';
        isSlow = isFirst || this.#readAtMs > beganAtMs;
        const refusal = refusalIn(error, this.#hasToken);
        if (refusal) this.#connected({ refusal });
        else if (!isSlow) this.#connected({ state: 'lost', reason: errorText(error), needsLogin: isFromLogin(error) });
        else if (this.#readAtMs <= beganAtMs) this.#connected({ state: 'connecting' });
      }
      await sleep(systemEnvironment, monitorEveryMs, this.#retry.signal);
      this.#forgetSilent();
    }
    this.#isMonitoring = false;
  }

  #heard(status: ClusterStatus): void {
    const heardAtMs = Date.now();
    const { state, heardAtMs: lastHeardAtMs, ledAtMs, isStatusOnly } = this.#connection;
    const wasAway = state !== 'live' || Math.abs(heardAtMs - lastHeardAtMs) > longestGapMs;
    const { clusterIdentity: before } = this.#connection;
    const clusterIdentity = status.cluster_identity ?? before;
    const isOtherCluster = before !== null && clusterIdentity !== before;
    // The first reads begin before the first status, and expect a leader.
    const isExpected = this.#status ? status.leader === this.#status.leader : status.leader !== null;
    const hasOtherLeader = isOtherCluster || !isExpected;
    if (this.#hasNoLeader && status.leader !== null) this.#ledAgainAtMs = performance.now();
    this.#status = status;
    // Reads that have failed continue now.
    if (wasAway || hasOtherLeader) this.#retryNow();
    if (hasOtherLeader) {
      this.#sameLeader.abort();
      this.#sameLeader = new AbortController();
    }
    if (wasAway || hasOtherLeader) {
      // Leases stood still, and after the loss of all data, the revisions can be lower.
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
      // Without a leader, the page says that it shows the last known state.
      const isLatest = !shared.isBusy && shared.view.everyMs === undefined && shared.revision >= this.#revision;
      if (shared.last && (isLatest || status.leader === null)) shared.upToDateAtMs = heardAtMs;
    }
    this.#connected({
      state: 'live',
      member: status.node,
      clusterIdentity,
      url: this.#respondingUrl(status),
      heardAtMs,
      clockAheadMs: this.#clockAheadMs(status),
      ledAtMs: this.#isLed ? heardAtMs : ledAtMs,
      reason: null,
      needsLogin: false,
      refusal: null,
      isStatusOnly: isStatusOnly && status.leader === null,
    });
  }

  /** The address of the page, unless its member has failed. The client notices that only if it uses this member. */
  #respondingUrl({ members, leader }: ClusterStatus): string | null {
    // A member that does not hear from the leader can still be reachable. It rejects commands.
    const serving = members.filter(
      ({ reachable, role }) => reachable && (leader === null || role === 'leader' || role === 'follower'),
    );
    const responding = this.#calls.workingMembers.filter(({ node }) => serving.some(({ id }) => id === (node ?? id)));
    return (responding.find(({ isGiven }) => isGiven) ?? responding[0])?.address ?? null;
  }

  /** Records have the times of the leader. Its clock can differ from those of this computer and of the other members. */
  #clockAheadMs({ at, leader }: ClusterStatus): number {
    const { clockAheadMs: before } = this.#connection;
    if (leader === null && before !== 0) return before;
    const aheadMs = Date.parse(at) - Date.now();
    // The clock seems to be behind by the delay of the response. The ages on the page must not change with it.
    const hasChanged = aheadMs > before || before - aheadMs > responseTimeoutMs;
    return hasChanged ? aheadMs : before;
  }

  /** Waits for the next change of the registry. */
  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    while (this.#views.size > 0) {
      const { signal } = this.#sameLeader;
      try {
        const hold = { after: this.#revision, waitMs: pollMs };
        const { revision } = await this.#calls.catalog({ limit: 1 }, { hold, signal });
        if (revision !== this.#revision) this.#changed(revision);
        // Time alone ends some problems: an hour after an instance was removed, for example.
        else if (revision === hold.after) this.#readAgain(({ view }) => view.method === 'overview');
        await sleep(systemEnvironment, refreshEveryMs);
      } catch {
        // The monitor shows why, and notices changes meanwhile.
        await sleep(systemEnvironment, monitorEveryMs, signal);
      }
    }
    this.#isPolling = false;
  }

  #connected(changes: Partial<Connection>): void {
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
    // The revisions of a new cluster can be lower.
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
      shared.readAtMs = performance.now();
      shared.outdated = new AbortController();
      const beganAtMs = Date.now();
      const hadNoLeader = this.#hasNoLeader;
      const { signal } = this.#sameLeader;
      try {
        const { update, revision } = await this.#read(key, shared, signal);
        // Not all calls can be aborted.
        signal.throwIfAborted();
        // Also after the first read of a view. Otherwise the page would show "No leader" until the registry changes.
        if (shared.readAtMs < this.#ledAgainAtMs) shared.outdated.abort();
        else if (revision >= this.#revision && everyMs === undefined) shared.outdated = new AbortController();
        shared.isSlow = performance.now() - shared.readAtMs > slowFromMs;
        this.#publish(shared, update, revision, beganAtMs);
        const { ledAtMs, heardAtMs } = this.#connection;
        if (ledAtMs < heardAtMs && this.#isLed) this.#connected({ ledAtMs: heardAtMs });
      } catch (error) {
        // The page keeps what it shows. Without a leader, no change would lead to another attempt.
        shared.outdated.abort();
        if (signal.aborted) continue;
        shared.failure = errorText(error);
        shared.isSlow = true;
        const hasNothing = shared.last === null && hadNoLeader && !this.#hasServices;
        if (hasNothing && (await this.#respondsWithoutLeader())) this.#connected({ isStatusOnly: true });
        await sleep(systemEnvironment, monitorEveryMs, this.#retry.signal);
      }
    }
    shared.isBusy = false;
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

  /** A read also fails if the last member has just stopped, which the monitor notices only seconds later. */
  async #respondsWithoutLeader(): Promise<boolean> {
    const status = await this.#calls.status().catch(() => null);
    return status?.leader === null;
  }

  /** @throws Error if another attempt can succeed */
  async #read(
    key: string,
    { view: { method, args }, isSlow }: SharedView,
    signal: AbortSignal,
  ): Promise<{ readonly update: ViewUpdate; readonly revision: number }> {
    // Without a leader, the members still show what they know.
    const consistency = this.#hasNoLeader ? 'stale' : undefined;
    const read = this.#calls[method] as (...args: unknown[]) => Promise<ReadResponse<unknown> | object>;
    // Some queries need no request, and their response has no revision.
    const leastRevision = this.#revision;
    try {
      const timeoutMs = isSlow ? slowResponseTimeoutMs : responseTimeoutMs;
      const result = await read.call(this.#calls, ...args, { consistency, timeoutMs, signal });
      if (!('value' in result)) {
        return { update: { type: 'loaded', key, loaded: { value: result, revision: null } }, revision: Infinity };
      }
      const { value, revision, staleness_ms: staleMs } = result;
      if (revision > 0) this.#readAtMs = performance.now();
      // The member may have lost its leader long before this page was opened.
      if (staleMs !== null && this.#hasNoLeader)
        this.#connected({ ledAtMs: Math.min(this.#connection.ledAtMs, Date.now() - staleMs) });
      const update: ViewUpdate = { type: 'loaded', key, loaded: { value, revision }, dueRevision: leastRevision };
      return { update, revision: Math.max(revision, leastRevision) };
    } catch (error) {
      // A proxy can reject a request that the next moment works, or that works after a login.
      if (!(error instanceof RegistryError) || error.retryable || isForeign(error)) throw error;
      // The monitor reports it for the whole page.
      if (refusalIn(error, this.#hasToken)) throw error;
      const update: ViewUpdate = { type: 'rejected', key, error: { code: error.code, message: error.message } };
      return { update, revision: leastRevision };
    }
  }
}

function isOutdated({ outdated }: SharedView): boolean {
  return outdated.signal.aborted;
}

function pauseAfter({ readAtMs }: SharedView, pauseMs: number, signal?: AbortSignal): Promise<void> {
  return sleep(systemEnvironment, readAtMs + pauseMs - performance.now(), signal);
}

function packedUpdate(update: ViewUpdate, packer: Packer) {
  if (update.type === 'rejected') return { packed: update, added: [] };
  const { packed: value, added } = packer.pack(update.loaded.value);
  return { packed: { ...update, loaded: { ...update.loaded, value } }, added };
}

function sendView(port: MessagePort, added: readonly Portion[], update: ViewUpdate): void {
  for (const portion of added) send(port, { type: 'objects', key: update.key, portion });
  send(port, update);
}

function send(port: MessagePort, update: Update): void {
  port.postMessage(update);
}

/** Whether a proxy responded instead of a member, and not only because it does not find one. */
function isFromLogin(error: unknown): boolean {
  return error instanceof RegistryError && isForeign(error) && error.details?.status !== 404;
}
