import { once } from 'node:events';
import * as grpc from '@grpc/grpc-js';
import type { NodeId } from '../../raft/types.ts';
import { type Address, formatAddress } from '../address.ts';
import type { PeerChannel } from '../channels.ts';
import type { TransportLimits } from '../limits.ts';
import { encodeBatch } from '../peer-codec.ts';
import { clientOptions, type PeerTls } from '../tls/peer-tls.ts';
import type { ConnectionProblem, PeerIdentity, PeerMessage } from '../transport.ts';
import { Backoff } from './backoff.ts';
import { BoundedQueue } from './bounded-queue.ts';
import { channelPath, isRefusal, keepaliveOptions, toBuffer } from './peer-service.ts';
import { type ProbeProblem, probe } from './probe.ts';
import { maxHandshakeTimeouts, type TransportTimings } from './timings.ts';

const { connectivityState } = grpc;

const lingerMs = 3;

const channelOptions: grpc.ChannelOptions = {
  // Every stream gets its own TCP connection, so channels do not share one, and a new stream does not inherit a dying one.
  'grpc.use_local_subchannel_pool': 1,
  // Peers are reached directly, whatever proxy the environment names for other traffic.
  'grpc.enable_http_proxy': 0,
  // Retries are off: grpc-js would buffer messages for them and report them as sent, which defeats backpressure.
  'grpc.enable_retries': 0,
  'grpc.per_rpc_retry_buffer_size': 0,
  'grpc.enable_channelz': 0,
  'grpc.max_send_message_length': -1,
};

export interface PeerConnectionOptions {
  readonly to: NodeId;
  /** The addresses at which the peer may listen. Connection attempts rotate through them. */
  readonly addresses: readonly [Address, ...Address[]];
  readonly channel: PeerChannel;
  readonly identity: PeerIdentity;
  /** The TLS settings; `null` for plaintext. */
  readonly tls: PeerTls | null;
  readonly protocolVersion: number;
  readonly limits: TransportLimits;
  readonly timings: TransportTimings;
}

export interface ConnectionEvents {
  /** Called when the stream has opened. Messages that are sent within this call arrive first. */
  opened(): void;
  /** Called when messages were lost, possibly from within `send`. */
  unreachable(): void;
  /**
   * Called when the peer's process has ended: its stream broke, and its address refuses connections. It is never called
   * from within `send`.
   */
  exited(): void;
  /** The connection calls this when the peer refuses this member's messages. */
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
      /** The bytes that were written to the stream and are not on the wire yet. */
      inflightBytes: number;
    }
  | { readonly kind: 'closed' };

/**
 * The connection to one peer on one channel: a long-lived gRPC stream that is reopened with backoff whenever it breaks.
 */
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
  /** Whether a stream was opened, and the address has not refused a connection since. */
  #peerRuns = false;
  /** The latest failure, and when the failures began. It is cleared after a stream has lasted for `stableMs`. */
  #problem: (ConnectionProblem & { readonly sinceMs: number }) | null = null;
  #state: State;

  constructor(options: PeerConnectionOptions, events: ConnectionEvents) {
    this.#options = options;
    this.#events = events;
    this.#timings = options.timings;
    this.#tls = options.tls && clientOptions(options.tls, options.to);
    this.#queue = new BoundedQueue(options.limits.queue[options.channel]);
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

  /**
   * @param mayWait lets the message wait up to `lingerMs`, so that it can share a batch with the next message
   * @returns whether the message was queued
   */
  send(message: PeerMessage, mayWait = false): boolean {
    if (this.#state.kind === 'closed') return false;
    // Messages are not queued while the stream is down. The Raft core decides later what the peer still needs.
    if (this.#state.kind !== 'open' || !this.#queue.push(message)) {
      this.#events.unreachable();
      return false;
    }
    if (mayWait) this.#linger ??= setTimeout(() => this.#flush(), lingerMs).unref();
    if (mayWait || this.#flushScheduled) return true;
    this.#flushScheduled = true;
    // The flush waits for a microtask, so that all messages of one synchronous step travel in the same batch.
    queueMicrotask(() => {
      this.#flushScheduled = false;
      this.#flush();
    });
    return true;
  }

  /** Sends the queued messages for at most `graceMs`, and closes the connection. No more events are reported. */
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
      // The grace period is over, or the stream broke. The caller cancels the stream in both cases.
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

  /** @returns the size of the batch in bytes, as estimated by the queue */
  #writeBatch(stream: Stream, written: () => void): number {
    const { identity, to, protocolVersion, limits } = this.#options;
    const { messages, sizeBytes } = this.#queue.takeBatch(limits.maxBatchBytes);
    stream.write(encodeBatch({ sender: identity, to, protocolVersion, messages }), written);
    return sizeBytes;
  }

  /**
   * Tests whether the peer responds, and connects if it does.
   * @param justWorked true if a stable stream has just broken
   */
  #probe(justWorked = false): State {
    const { addresses } = this.#options;
    const address = addresses[this.#attempts % addresses.length] ?? addresses[0];
    // After a stable stream, the probe skips TLS, because two handshakes in a row can outlast the election timeout. The
    // risk is one socket that stays open if the peer is frozen.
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
    const longestMs = maxHandshakeTimeouts * this.#options.timings.handshakeTimeoutMs;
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

  /**
   * @param address must have an IP address: grpc-js would resolve a name again, which would count against the timeout
   */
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
        // The client is closed because grpc-js would retry with the same TLS server name, which is valid only once.
        client.close();
        if (timeout) this.#allowSlowerHandshake();
        this.#state = this.#wait(this.#retries);
      } else client.getChannel().watchConnectivityState(progress, untilMs, check);
    };
    // The first check is deferred, because the caller sets `#state` only after this method returns.
    setImmediate(check);
    return state;
  }

  #open(client: grpc.Client): State {
    const stream = client.makeClientStreamRequest<Uint8Array, Uint8Array>(
      channelPath(this.#options.channel),
      toBuffer,
      (bytes) => bytes,
      (error) => {
        if (this.#state === state) this.#broken(error);
        client.close();
      },
    );
    // The callback above handles the error. Without a listener, this event would crash the process.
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
