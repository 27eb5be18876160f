import type { NodeId } from '../../raft/types.ts';
import { type Address, formatAddress, isAddress, parseAddress } from '../address.ts';
import { defaultLimits, type Lane, laneOf, type TransportLimits } from '../limits.ts';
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

/** For how long a closing transport lets out what is queued. */
const closeGraceMs = 200;

export interface GrpcTransportOptions {
  /** Where to listen for peers, `host:port`. */
  readonly listenAddress: string;
  /** Where each other member listens, `host:port`. */
  readonly peers: ReadonlyMap<NodeId, string>;
  /** Members authenticate each other with these: see `issuePeerCertificates`. `null` for plaintext. */
  readonly secrets: readonly string[] | null;
  readonly limits?: Partial<TransportLimits>;
  readonly timings?: Partial<TransportTimings>;
  /** What to speak instead of `PROTOCOL_VERSION`: lets a test be a member of another release. */
  readonly protocolVersion?: number;
}

/** Peers over gRPC: each member keeps one stream open to each other, in each direction and on each lane. */
export class GrpcTransport implements Transport {
  readonly invitations = new Invitations();
  readonly #options: GrpcTransportOptions;
  readonly #connections = new Map<NodeId, Readonly<Record<Lane, PeerConnection>>>();
  /** Peers whose loss is to be reported when this turn of the loop is over. */
  readonly #unreachable = new Set<NodeId>();
  /** Peers whose address refuses connections, and whose end is not reported yet. */
  readonly #refusing = new Set<NodeId>();
  readonly #addresses = new Map<NodeId, string>();
  /** `null` while nobody can be a peer. */
  #peerOptions: Omit<PeerConnectionOptions, 'to' | 'addresses' | 'lane'> | null = null;
  #server: PeerServer | null = null;
  #identity: PeerIdentity | null = null;
  #handler: TransportHandler | null = null;
  #closing: Promise<void> | null = null;

  constructor(options: GrpcTransportOptions) {
    this.#options = options;
  }

  async start(identity: PeerIdentity, handler: TransportHandler): Promise<void> {
    if (this.#handler || this.#closing) throw new Error('A transport starts once.');
    this.#handler = handler;
    this.#identity = identity;
    const { peers, secrets } = this.#options;
    // Nobody can join a cluster of one that has no secret.
    if (secrets !== null || [...peers.keys()].some((peer) => peer !== identity.nodeId)) await this.open(secrets);
  }

  /** Opens the peer port if it is closed: that of a cluster of one, when it gets a secret. @throws when it cannot be bound */
  async open(secrets: readonly string[] | null): Promise<void> {
    const [identity, handler, invitations] = [this.#identity, this.#handler, this.invitations];
    if (!identity || !handler || this.#server) return;
    const limits = { ...defaultLimits, ...this.#options.limits };
    const timings = { ...defaultTimings, ...this.#options.timings };
    const { listenAddress, protocolVersion = PROTOCOL_VERSION } = this.#options;
    const peers = [...this.#options.peers].filter(([peer]) => peer !== identity.nodeId);
    const tls = peerTls(secrets, identity.clusterId, identity.nodeId);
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
    // Peers say where they are. One faulty peer must not stop the others.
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

  /** @param others where the peer may be if it does not answer there */
  #connect(peer: NodeId, address: Address, ...others: readonly Address[]): void {
    if (!this.#peerOptions || this.#closing) return;
    const options = { ...this.#peerOptions, to: peer, addresses: [address, ...others] as const };
    // Both connections to a peer fail for the same reason.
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
    const open = (lane: Lane) => {
      const opened = () => {
        this.#refusing.delete(peer);
        if (lane === 'exchange') this.#handler?.connected(peer);
      };
      return new PeerConnection({ ...options, lane }, { ...events, opened });
    };
    this.#addresses.set(peer, formatAddress(address));
    this.#connections.set(peer, { exchange: open('exchange'), snapshots: open('snapshots') });
  }

  send(to: NodeId, message: PeerMessage, mayWait = false): void {
    const connections = this.#connections.get(to);
    if (connections) connections[laneOf(message)].send(message, mayWait);
    else this.#reportUnreachable(to);
  }

  queuedBytes(to: NodeId, lane?: Lane): number {
    const connections = this.#connections.get(to);
    if (!connections) return 0;
    return lane ? connections[lane].queuedBytes : connections.exchange.queuedBytes + connections.snapshots.queuedBytes;
  }

  problemWith(peer: NodeId): ConnectionProblem | null {
    return this.#connections.get(peer)?.exchange.problem ?? null;
  }

  /** Lets out what is queued, for a moment, and frees the port. Nothing is reported from the first call on. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#server?.stopDelivering();
    const connections = [...this.#connections.values()].flatMap((byLane) => Object.values(byLane));
    await Promise.all(connections.map((connection) => connection.close(closeGraceMs)));
    this.#server?.close();
  }

  /** A firewall can refuse connections, too. A process that has ended has also closed its own streams. */
  #reportExited(peer: NodeId): void {
    if (!this.#server?.hasStreamFrom(peer) && this.#refusing.delete(peer)) this.#handler?.exited(peer);
  }

  /** Later, and once a turn: whoever is sending must not be called back in the middle of it. */
  #reportUnreachable(peer: NodeId): void {
    if (this.#unreachable.has(peer)) return;
    this.#unreachable.add(peer);
    setImmediate(() => {
      this.#unreachable.delete(peer);
      if (!this.#closing) this.#handler?.unreachable(peer);
    });
  }
}
