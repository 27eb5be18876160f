import type { NodeId } from '../../raft/types.ts';
import { type Address, formatAddress, isAddress, parseAddress } from '../address.ts';
import type { PeerChannel } from '../channels.ts';
import { channelOf, defaultLimits, type TransportLimits } from '../limits.ts';
import { Invitations } from '../tls/invitations.ts';
import { peerTls } from '../tls/peer-tls.ts';
import {
  type ConnectionProblem,
  type PeerIdentity,
  type PeerMessage,
  PROTOCOL_VERSION,
  type Transport,
  type TransportHandler,
} from '../transport.ts';
import { PeerConnection, type PeerConnectionOptions } from './peer-connection.ts';
import { PeerServer } from './peer-server.ts';
import { RepeatedReasons } from './repeated-reasons.ts';
import { defaultTimings, type TransportTimings } from './timings.ts';

/** How long a closing connection may take to send its queued messages. */
const closeGraceMs = 200;

export interface GrpcTransportOptions {
  /** Where to listen for peers, `host:port`. */
  readonly listenAddress: string;
  /** Where each other member listens, `host:port`. */
  readonly peers: ReadonlyMap<NodeId, string>;
  /**
   * The cluster secrets with which members authenticate each other (see `issuePeerCertificates`); `null` for plaintext.
   */
  readonly secrets: readonly string[] | null;
  /** Connections that are meant for this former member are refused without a report. */
  readonly replaces?: NodeId;
  readonly limits?: Partial<TransportLimits>;
  readonly timings?: Partial<TransportTimings>;
  /** Overrides `PROTOCOL_VERSION`, so that a test can act as a member of another release. */
  readonly protocolVersion?: number;
}

/** Connects members over gRPC. Each member keeps one outgoing stream open to every peer on each channel (see `channels`). */
export class GrpcTransport implements Transport {
  readonly invitations = new Invitations();
  readonly #options: GrpcTransportOptions;
  readonly #connections = new Map<NodeId, Readonly<Record<PeerChannel, PeerConnection>>>();
  /** Peers that will be reported as unreachable at the end of this iteration of the event loop. */
  readonly #unreachable = new Set<NodeId>();
  /** Peers whose address refuses connections, and that are not reported as exited yet. */
  readonly #refusing = new Set<NodeId>();
  readonly #addresses = new Map<NodeId, string>();
  /** The options that all peer connections share; `null` while the peer port is closed. */
  #peerOptions: Omit<PeerConnectionOptions, 'to' | 'addresses' | 'channel'> | null = null;
  #server: PeerServer | null = null;
  #identity: PeerIdentity | null = null;
  #handler: TransportHandler | null = null;
  #closing: Promise<void> | null = null;

  constructor(options: GrpcTransportOptions) {
    this.#options = options;
  }

  async start(identity: PeerIdentity, handler: TransportHandler): Promise<void> {
    if (this.#handler || this.#closing) throw new Error('A transport can be started only once.');
    this.#handler = handler;
    this.#identity = identity;
    const { peers, secrets } = this.#options;
    // The peer port stays closed for a single member without a secret, because no other member could join it.
    if (secrets !== null || [...peers.keys()].some((peer) => peer !== identity.nodeId)) await this.open(secrets);
  }

  /**
   * Opens the peer port if it is still closed. A cluster of one member needs this when it gets a secret.
   * @throws Error if the port cannot be bound
   */
  async open(secrets: readonly string[] | null): Promise<void> {
    const [identity, handler, invitations] = [this.#identity, this.#handler, this.invitations];
    if (!identity || !handler || this.#server) return;
    const limits = { ...defaultLimits, ...this.#options.limits };
    const timings = { ...defaultTimings, ...this.#options.timings };
    const { listenAddress, protocolVersion = PROTOCOL_VERSION } = this.#options;
    const peers = [...this.#options.peers].filter(([peer]) => peer !== identity.nodeId);
    const tls = peerTls(secrets, identity.clusterId, identity.nodeId, this.#options.replaces);
    this.#peerOptions = { identity, tls, protocolVersion, limits, timings };
    const { maxReceiveBytes } = limits;
    const isPeer = (id: NodeId) => this.#connections.has(id);
    const streamEnded = (id: NodeId) => this.#reportExited(id);
    const addresses = peers.map(([peer, address]) => [peer, parseAddress(address)] as const);
    const server = await PeerServer.listen(
      { listenAddress, identity, isPeer, streamEnded, tls, protocolVersion, maxReceiveBytes, timings, invitations },
      handler,
    );
    if (this.#closing) {
      server.close();
      throw new Error('The transport was closed while it started.');
    }
    this.#server = server;
    for (const [peer, address] of addresses) this.#connect(peer, address);
  }

  connect(peer: NodeId, address: string): void {
    // The address may come from a faulty peer, so an invalid address is ignored instead of stopping this member.
    if (!isAddress(address)) return;
    const parsed = parseAddress(address);
    if (this.#addresses.get(peer) === formatAddress(parsed)) return;
    this.disconnect(peer);
    const configured = this.#options.peers.get(peer);
    this.#connect(peer, parsed, ...(configured === undefined ? [] : [parseAddress(configured)]));
  }

  disconnect(peer: NodeId): void {
    for (const connection of Object.values(this.#connections.get(peer) ?? {})) void connection.close(closeGraceMs);
    this.#connections.delete(peer);
    this.#addresses.delete(peer);
    this.#refusing.delete(peer);
  }

  /** @param others further addresses to try if the peer does not respond at `address` */
  #connect(peer: NodeId, address: Address, ...others: readonly Address[]): void {
    if (!this.#peerOptions || this.#closing) return;
    const options = { ...this.#peerOptions, to: peer, addresses: [address, ...others] as const };
    // Both channels to a peer fail for the same reason, so they share one filter for repeated reports.
    const reasons = new RepeatedReasons();
    const events = {
      unreachable: () => this.#reportUnreachable(peer),
      exited: () => {
        this.#refusing.add(peer);
        this.#reportExited(peer);
      },
      refused: (reason: string) => {
        if (reasons.isDue(reason)) this.#handler?.refused(peer, reason);
      },
    };
    const open = (channel: PeerChannel) => {
      const opened = () => {
        this.#refusing.delete(peer);
        if (channel === 'exchange') this.#handler?.connected(peer);
      };
      return new PeerConnection({ ...options, channel }, { ...events, opened });
    };
    this.#addresses.set(peer, formatAddress(address));
    this.#connections.set(peer, { exchange: open('exchange'), snapshots: open('snapshots') });
  }

  send(to: NodeId, message: PeerMessage, mayWait = false): boolean {
    const connections = this.#connections.get(to);
    if (connections) return connections[channelOf(message)].send(message, mayWait);
    this.#reportUnreachable(to);
    return false;
  }

  queuedBytes(to: NodeId, channel?: PeerChannel): number {
    const connections = this.#connections.get(to);
    if (!connections) return 0;
    return channel
      ? connections[channel].queuedBytes
      : connections.exchange.queuedBytes + connections.snapshots.queuedBytes;
  }

  problemWith(peer: NodeId): ConnectionProblem | null {
    return this.#connections.get(peer)?.exchange.problem ?? null;
  }

  /**
   * Briefly waits for queued messages to be sent, and frees the port. The handler gets no more events after this call.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#server?.stopDelivering();
    const connections = [...this.#connections.values()].flatMap((byChannel) => Object.values(byChannel));
    await Promise.all(connections.map((connection) => connection.close(closeGraceMs)));
    this.#server?.close();
  }

  /**
   * Reports a peer as exited only if it refuses connections and its own streams have ended, because a firewall can
   * refuse connections too.
   */
  #reportExited(peer: NodeId): void {
    if (!this.#server?.hasStreamFrom(peer) && this.#refusing.delete(peer)) this.#handler?.exited(peer);
  }

  /**
   * Reports asynchronously and at most once per event loop iteration, so that the handler is never called from within
   * `send`.
   */
  #reportUnreachable(peer: NodeId): void {
    if (this.#unreachable.has(peer)) return;
    this.#unreachable.add(peer);
    setImmediate(() => {
      this.#unreachable.delete(peer);
      if (!this.#closing) this.#handler?.unreachable(peer);
    });
  }
}
