import { once } from 'node:events';
import * as grpc from '@grpc/grpc-js';
import type { NodeId } from '../../raft/types.ts';
import { type Address, formatAddress } from '../address.ts';
import type { Lane, TransportLimits } from '../limits.ts';
import { encodeBatch } from '../peer-codec.ts';
import { clientOptions, type PeerTls } from '../tls/peer-tls.ts';
import type { ConnectionProblem, PeerIdentity, PeerMessage } from '../transport.ts';
import { Backoff } from './backoff.ts';
import { BoundedQueue } from './bounded-queue.ts';
import { isRefusal, keepaliveOptions, lanePath, toBuffer } from './peer-service.ts';
import { type ProbeProblem, probe } from './probe.ts';
import { mostHandshakeTimeouts, type TransportTimings } from './timings.ts';

const { connectivityState } = grpc;

const lingerMs = 3;

const channelOptions: grpc.ChannelOptions = {
  // Every stream has a connection of its own: lanes do not share one, and a new stream does not inherit a dying one.
  'grpc.use_local_subchannel_pool': 1,
  // Peers are reached directly, whatever proxy the environment names for other traffic.
  'grpc.enable_http_proxy': 0,
  // Kept for a retry, written messages would count as sent long before they are: no backpressure, and memory held.
  'grpc.enable_retries': 0,
  'grpc.per_rpc_retry_buffer_size': 0,
  'grpc.enable_channelz': 0,
  'grpc.max_send_message_length': -1,
};

export interface PeerConnectionOptions {
  readonly to: NodeId;
  /** Where the peer may be. Each attempt tries the next one. */
  readonly addresses: readonly [Address, ...Address[]];
  readonly lane: Lane;
  readonly identity: PeerIdentity;
  /** `null` for plaintext. */
  readonly tls: PeerTls | null;
  readonly protocolVersion: number;
  readonly limits: TransportLimits;
  readonly timings: TransportTimings;
}

export interface ConnectionEvents {
  /** What is sent within this call arrives first. */
  opened(): void;
  /** Messages were lost. May come within `send`. */
  unreachable(): void;
  /** The peer's process has ended: after a stream broke, the address refused a connection. Never comes within `send`. */
  exited(): void;
  /** The peer does not take this member's messages. */
  refused(reason: string): void;
}

type Stream = grpc.ClientWritableStream<Uint8Array>;

type State =
  | { readonly kind: 'waiting'; readonly timer: NodeJS.Timeout }
  | { readonly kind: 'probing'; readonly cancel: () => void }
  | { readonly kind: 'connecting'; readonly client: grpc.Client }
  | {
      readonly kind: 'open';
      readonly client: grpc.Client;
      readonly stream: Stream;
      readonly openedAtMs: number;
      /** Handed to the stream and not yet on the wire. */
      inflightBytes: number;
    }
  | { readonly kind: 'closed' };

/** One lane to one peer: a long-lived stream that is opened again, after a pause, whenever it breaks. */
export class PeerConnection {
  readonly #options: PeerConnectionOptions;
  readonly #events: ConnectionEvents;
  readonly #tls: ReturnType<typeof clientOptions> | null;
  readonly #queue: BoundedQueue;
  readonly #retries: Backoff;
  readonly #refusedRetries: Backoff;
  #flushScheduled = false;
  #linger: NodeJS.Timeout | undefined;
  #attempts = 0;
  #timings: TransportTimings;
  /** A stream was opened, and the address has not refused a connection since. */
  #peerRuns = false;
  /** Since the last stream that was stable. */
  #problem: (ConnectionProblem & { readonly sinceMs: number }) | null = null;
  #state: State;

  constructor(options: PeerConnectionOptions, events: ConnectionEvents) {
    this.#options = options;
    this.#events = events;
    this.#timings = options.timings;
    this.#tls = options.tls && clientOptions(options.tls, options.to);
    this.#queue = new BoundedQueue(options.limits.queue[options.lane]);
    const { firstRetryMs, longestRetryMs, firstRefusedRetryMs, longestRefusedRetryMs } = options.timings;
    this.#retries = new Backoff(firstRetryMs, longestRetryMs);
    this.#refusedRetries = new Backoff(firstRefusedRetryMs, longestRefusedRetryMs);
    this.#state = this.#probe();
  }

  get queuedBytes(): number {
    return this.#queue.sizeBytes + (this.#state.kind === 'open' ? this.#state.inflightBytes : 0);
  }

  get problem(): ConnectionProblem | null {
    if (this.#problem === null || this.#isStable()) return null;
    return performance.now() - this.#problem.sinceMs >= this.#options.timings.problemMs ? this.#problem : null;
  }

  #isStable(): boolean {
    return this.#state.kind === 'open' && performance.now() - this.#state.openedAtMs >= this.#options.timings.stableMs;
  }

  #noteProblem(problem: ConnectionProblem): void {
    this.#problem = { ...problem, sinceMs: this.#problem?.sinceMs ?? performance.now() };
  }

  /** @param mayWait for the next message, up to `lingerMs` */
  send(message: PeerMessage, mayWait = false): void {
    if (this.#state.kind === 'closed') return;
    // Without a stream nothing waits: what a peer missed is decided by the core, on what it knows then.
    if (this.#state.kind !== 'open' || !this.#queue.push(message)) {
      this.#events.unreachable();
      return;
    }
    if (mayWait) this.#linger ??= setTimeout(() => this.#flush(), lingerMs).unref();
    if (mayWait || this.#flushScheduled) return;
    this.#flushScheduled = true;
    // A member says all it has to say in one turn: what is queued until its end travels in the same batch.
    queueMicrotask(() => {
      this.#flushScheduled = false;
      this.#flush();
    });
  }

  /** Lets what is queued out, for at most `graceMs`, and ends. Reports nothing any more. */
  async close(graceMs: number): Promise<void> {
    const last = this.#state;
    if (last.kind === 'open') {
      while (this.#queue.length > 0) this.#writeBatch(last.stream, () => {});
    }
    this.#state = { kind: 'closed' };
    this.#queue.clear();
    switch (last.kind) {
      case 'waiting':
        clearTimeout(last.timer);
        break;
      case 'probing':
        last.cancel();
        break;
      case 'connecting':
        last.client.close();
        break;
      case 'open':
        last.stream.end();
        await this.#ended(last.stream, graceMs);
        last.stream.cancel();
        last.client.close();
        break;
      case 'closed':
        break;
    }
  }

  async #ended(stream: Stream, graceMs: number): Promise<void> {
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), graceMs);
    try {
      await once(stream, 'status', { signal: limit.signal });
    } catch {
      // The grace is over, or the stream broke: it is cancelled next either way.
    } finally {
      clearTimeout(timer);
    }
  }

  #flush(): void {
    clearTimeout(this.#linger);
    this.#linger = undefined;
    const state = this.#state;
    if (state.kind !== 'open') return;
    while (this.#queue.length > 0 && state.inflightBytes < this.#options.limits.maxInflightBytes) {
      const sizeBytes = this.#writeBatch(state.stream, () => {
        state.inflightBytes -= sizeBytes;
        if (this.#state === state && !this.#linger) this.#flush();
      });
      state.inflightBytes += sizeBytes;
    }
  }

  /** @returns the batch's size in bytes, by the queue's count */
  #writeBatch(stream: Stream, written: () => void): number {
    const { identity, to, protocolVersion, limits } = this.#options;
    const { messages, sizeBytes } = this.#queue.takeBatch(limits.maxBatchBytes);
    stream.write(encodeBatch({ sender: identity, to, protocolVersion, messages }), written);
    return sizeBytes;
  }

  /** @param justWorked a stable stream has just broken */
  #probe(justWorked = false): State {
    const { addresses } = this.#options;
    const address = addresses[this.#attempts % addresses.length] ?? addresses[0];
    // Two TLS handshakes in a row can take longer than the election timeout. The risk is one socket that a stopped peer keeps open.
    const skipsTls = justWorked && this.#tls !== null;
    const speaksFirst = !this.#tls && this.problem !== null;
    const kind = skipsTls ? 'connect' : speaksFirst ? 'speak' : 'listen';
    const cancel = probe(address, skipsTls ? null : this.#tls, this.#timings, kind, (problem, reached) => {
      if (problem === null) {
        this.#state = this.#connect(reached);
        return;
      }
      this.#state = this.#wait(problem.cause === 'untrusted' ? this.#refusedRetries : this.#retries);
      this.#attempts++;
      if (problem.cause === 'slow') this.#allowSlowerHandshake();
      this.#noteProblem(this.#explain(problem, address));
      if (problem.cause === 'untrusted') this.#events.refused(problem.message);
      if (problem.cause === 'exited' && this.#peerRuns) {
        this.#peerRuns = false;
        this.#events.exited();
      }
    });
    return { kind: 'probing', cancel };
  }

  #allowSlowerHandshake(): void {
    const longestMs = mostHandshakeTimeouts * this.#options.timings.handshakeTimeoutMs;
    this.#timings = { ...this.#timings, handshakeTimeoutMs: Math.min(2 * this.#timings.handshakeTimeoutMs, longestMs) };
  }

  #explain({ cause, message }: ProbeProblem, address: Address): ConnectionProblem {
    if (cause === 'untrusted') return { kind: 'refused', message };
    if (cause === 'closed' && !this.#tls) {
      return { kind: 'refused', message: 'it requires TLS, and this member has no cluster-secret' };
    }
    return { kind: 'unanswered', message: `it does not answer at ${formatAddress(address)} (${message})` };
  }

  #wait(backoff: Backoff): State {
    const timer = setTimeout(() => {
      this.#state = this.#probe();
    }, backoff.nextDelayMs());
    return { kind: 'waiting', timer };
  }

  /** @param address with an IP address: grpc-js would look up the name again, and its limit includes that */
  #connect(address: Address): State {
    const timings = this.#timings;
    const credentials = this.#tls
      ? grpc.credentials.createFromSecureContext(this.#tls.secureContext, this.#tls)
      : grpc.credentials.createInsecure();
    const client = new grpc.Client(formatAddress(address), credentials, {
      ...channelOptions,
      ...keepaliveOptions(timings),
      ...(this.#tls && { 'grpc.ssl_target_name_override': this.#tls.servername }),
    });
    const state: State = { kind: 'connecting', client };
    const untilMs = Date.now() + timings.handshakeTimeoutMs;
    const check = (timeout?: Error) => {
      if (this.#state !== state) return;
      const progress = client.getChannel().getConnectivityState(true);
      if (progress === connectivityState.READY) {
        this.#state = this.#open(client);
        this.#events.opened();
      } else if (timeout || progress === connectivityState.TRANSIENT_FAILURE) {
        // The client would try again with the same server name, which is valid once.
        client.close();
        if (timeout) this.#allowSlowerHandshake();
        this.#state = this.#wait(this.#retries);
      } else client.getChannel().watchConnectivityState(progress, untilMs, check);
    };
    // The state is set when this method returns.
    setImmediate(check);
    return state;
  }

  #open(client: grpc.Client): State {
    const stream = client.makeClientStreamRequest<Uint8Array, Uint8Array>(
      lanePath(this.#options.lane),
      toBuffer,
      (bytes) => bytes,
      (error) => {
        if (this.#state === state) this.#broken(error);
        client.close();
      },
    );
    // How the call ended is told to the callback above; unheard, this event would end the process.
    stream.on('error', () => {});
    const state: State = { kind: 'open', client, stream, openedAtMs: performance.now(), inflightBytes: 0 };
    this.#peerRuns = true;
    return state;
  }

  #broken(error: grpc.ServiceError | null): void {
    this.#queue.clear();
    const wasStable = this.#isStable();
    if (wasStable) {
      this.#retries.reset();
      this.#timings = this.#options.timings;
      this.#problem = null;
    }
    const refused = error !== null && isRefusal(error.code);
    if (refused) this.#noteProblem({ kind: 'refused', message: error.details });
    if (!refused) this.#refusedRetries.reset();
    // The first attempt does not wait: it also finds out whether the peer's process has ended, and elections depend on that.
    if (wasStable && !refused) this.#state = this.#probe(true);
    else this.#state = this.#wait(refused ? this.#refusedRetries : this.#retries);
    this.#events.unreachable();
    if (refused) this.#events.refused(error.details);
  }
}
