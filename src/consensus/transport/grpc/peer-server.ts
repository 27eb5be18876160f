import * as grpc from '@grpc/grpc-js';
import { errorText } from '../../../shared/base/text/error-text.ts';
import type { NodeId } from '../../raft/types.ts';
import { channels } from '../channels.ts';
import { checkEnvelope } from '../envelope.ts';
import { type DecodedBatch, decodeBatch } from '../peer-codec.ts';
import type { Invitations } from '../tls/invitations.ts';
import type { PeerTls } from '../tls/peer-tls.ts';
import type { PeerIdentity, PeerMessage, TransportHandler } from '../transport.ts';
import { PeerListener } from './peer-listener.ts';
import { keepaliveOptions, peerService } from './peer-service.ts';
import { RepeatedReasons } from './repeated-reasons.ts';
import { maxHandshakeTimeouts, type TransportTimings } from './timings.ts';

export interface PeerServerOptions {
  /** The address as `host:port`. */
  readonly listenAddress: string;
  readonly identity: PeerIdentity;
  /**
   * Whether this member is connected to `id`. Other senders may only send introductions, and only with a certificate.
   */
  readonly isPeer: (id: NodeId) => boolean;
  /** Called when a stream that carried messages from `id` has ended. */
  readonly streamEnded?: (id: NodeId) => void;
  /** The TLS settings; `null` for plaintext, in which case the name of a sender is not verified. */
  readonly tls: PeerTls | null;
  readonly protocolVersion: number;
  readonly maxReceiveBytes: number;
  readonly timings: TransportTimings;
  readonly invitations?: Invitations | undefined;
}

/**
 * This is enough for seven members with two channels each, including connections that are being opened or broke unnoticed.
 */
const maxConnections = 112;

/**
 * The server's handshake timeout, in multiples of `handshakeTimeoutMs`. It is longer than a client's longest timeout.
 */
const handshakeTimeouts = maxHandshakeTimeouts + 1;

/** The length at which a refusal reason is cut for the log, because it can contain text that the sender chose. */
const maxReasonCharacters = 300;

type PeerCall = grpc.ServerReadableStream<Uint8Array, Uint8Array>;

/**
 * The receiving side of the transport: it accepts the streams of all peers, verifies the sender, and delivers the
 * messages.
 */
export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #handler: TransportHandler;
  readonly #server: grpc.Server;
  /** Suppresses repeated log lines, because a refused peer keeps retrying. */
  readonly #reasons = new RepeatedReasons();
  /** The sender of each open stream that has carried a message. */
  readonly #senders = new Map<PeerCall, NodeId>();
  #listener: PeerListener | null = null;
  #delivering = true;

  private constructor(options: PeerServerOptions, handler: TransportHandler) {
    this.#options = options;
    this.#handler = handler;
    this.#server = new grpc.Server({
      ...keepaliveOptions(options.timings),
      'grpc.max_receive_message_length': options.maxReceiveBytes,
      // Each stream has a connection of its own.
      'grpc.max_concurrent_streams': 1,
    });
    const serve = (call: PeerCall, answer: grpc.sendUnaryData<Uint8Array>) => this.#serve(call, answer);
    this.#server.addService(peerService, Object.fromEntries(channels.map((channel) => [channel, serve])));
  }

  /** @throws Error that names the address if it cannot be bound. All sockets are closed in that case. */
  static async listen(options: PeerServerOptions, handler: TransportHandler): Promise<PeerServer> {
    const server = new PeerServer(options, handler);
    try {
      await server.#listen();
    } catch (error) {
      server.close();
      const cause = errorText(error);
      throw new Error(`Cannot listen for peers on ${options.listenAddress}: ${cause}`, { cause: error });
    }
    return server;
  }

  hasStreamFrom(id: NodeId): boolean {
    return [...this.#senders.values()].includes(id);
  }

  /** Stops passing messages to the handler. Messages that still arrive are dropped. */
  stopDelivering(): void {
    this.#delivering = false;
  }

  /** Ends every stream and frees the port. */
  close(): void {
    this.#delivering = false;
    this.#listener?.close();
    this.#server.forceShutdown();
  }

  async #listen(): Promise<void> {
    const { listenAddress, tls, timings, invitations } = this.#options;
    // Connections are authenticated before grpc-js gets them, because it can neither require TLS 1.3 nor report failed
    // handshakes.
    const authenticated = this.#server.createConnectionInjector(grpc.ServerCredentials.createInsecure());
    this.#listener = await PeerListener.listen(
      {
        listenAddress,
        tls,
        handshakeTimeoutMs: handshakeTimeouts * timings.handshakeTimeoutMs,
        maxConnections,
        invitations,
      },
      {
        accepted: (socket) => authenticated.injectConnection(socket),
        refused: (address, reason) => {
          if (this.#delivering) this.#handler.refused(address, reason);
        },
      },
    );
  }

  /** Serves one stream from one peer, until either side ends the stream. */
  #serve(call: PeerCall, answer: grpc.sendUnaryData<Uint8Array>): void {
    const { tls, isPeer, identity, protocolVersion } = this.#options;
    let sender = tls ? certifiedName(call) : null;
    const machine = call
      .getPeer()
      .replace(/:\d+$/, '')
      .replace(/^::ffff:/, '');
    let isOver = false;
    let isIntroduced = false;
    let saidUnknownKinds = false;

    const refuse = (peer: string, code: grpc.status, reason: string) => {
      isOver = true;
      answer({ code, details: reason });
      const logged = reason.slice(0, maxReasonCharacters);
      if (this.#delivering && this.#reasons.isDue(`${sender}: ${logged}`)) this.#handler.refused(peer, logged);
    };

    const take = (bytes: Uint8Array) => {
      let batch: DecodedBatch;
      try {
        batch = decodeBatch(bytes);
      } catch (error) {
        const reason = `not a batch of peer messages: ${errorText(error)}`;
        return refuse(sender ?? call.getPeer(), grpc.status.INVALID_ARGUMENT, reason);
      }
      const { nodeId, incarnation } = batch.sender;
      const isKnown = isPeer(nodeId);
      isIntroduced ||= tls !== null && batch.messages.some(isOfMember);
      if (!isKnown && !isIntroduced) {
        return refuse(sender ?? call.getPeer(), grpc.status.PERMISSION_DENIED, notConfigured(identity));
      }
      const problem = checkEnvelope(batch, identity, protocolVersion, sender);
      if (problem !== null) return refuse(sender ?? nodeId, grpc.status.FAILED_PRECONDITION, problem);
      sender = nodeId;
      if (!call.destroyed) this.#senders.set(call, nodeId);
      if (batch.unknownKinds > 0 && !saidUnknownKinds) {
        saidUnknownKinds = true;
        this.#handler.refused(nodeId, 'it sends messages of a kind that this version does not know; they are skipped');
      }
      for (const message of batch.messages) {
        if (!isKnown && message.type !== 'introduction') continue;
        if (this.#delivering) this.#handler.receive(nodeId, incarnation, message, machine);
      }
    };

    // The `close` listener reports the failure. Without a listener, this event would crash the process.
    call.on('error', () => {});
    call.on('data', (bytes: Uint8Array) => {
      if (isOver || !this.#delivering) return;
      try {
        take(bytes);
      } catch (error) {
        // An error in the handler must end the process. It is rethrown outside the call, because gRPC would swallow it.
        this.#delivering = false;
        setImmediate(() => {
          throw error;
        });
      }
    });
    call.on('end', () => {
      if (!isOver) answer(null, new Uint8Array());
    });
    call.on('close', () => {
      if (sender !== null && !isOver && this.#delivering) this.#handler.unreachable(sender);
      if (this.#senders.delete(call) && sender !== null && this.#delivering) this.#options.streamEnded?.(sender);
    });
  }
}

/** Returns the name in the client's certificate. Without a certificate it returns '', which matches no peer. */
function certifiedName(call: PeerCall): string {
  const name = call.getAuthContext().sslPeerCertificate?.subject.CN;
  return typeof name === 'string' ? name : '';
}

/** Whether the sender asks to join, or belongs to a cluster that may count on this member. */
function isOfMember(message: PeerMessage): boolean {
  return message.type === 'introduction' && (message.joins || message.founded);
}

function notConfigured({ nodeId }: PeerIdentity): string {
  return `the sender is not among the peers of ${nodeId}`;
}
