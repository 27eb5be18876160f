import type { NodeId } from '../raft/types.ts';
import type { PeerChannel } from './channels.ts';
import { Directions } from './directions.ts';
import { checkEnvelope } from './envelope.ts';
import { channelOf, defaultLimits, type TransportLimits } from './limits.ts';
import { decodeBatch, encodeBatch } from './peer-codec.ts';
import {
  type ConnectionProblem,
  type PeerIdentity,
  type PeerMessage,
  PROTOCOL_VERSION,
  type Transport,
  type TransportHandler,
} from './transport.ts';

/**
 * Decides how a message is delivered. It returns one delay in milliseconds for each copy, and an empty list for a loss.
 */
export type DeliveryRule = (from: NodeId, to: NodeId, message: PeerMessage) => readonly number[];

export interface MemoryTransportOptions {
  /** Overrides `PROTOCOL_VERSION`, so that a test can act as a member of another release. */
  readonly protocolVersion?: number;
  readonly limits?: Pick<TransportLimits, 'queue'>;
  /** The members to which this member is connected from the start; all members if absent. */
  readonly peers?: readonly NodeId[];
}

interface Station {
  /** The member's address in the network. It is usually, but not always, the member's name. */
  readonly address: NodeId;
  readonly identity: PeerIdentity;
  readonly handler: TransportHandler;
  readonly protocolVersion: number;
  readonly queue: TransportLimits['queue'];
  /** The members to which this station is connected; `null` for all members. */
  readonly peers: Set<NodeId> | null;
  /** Peers that are about to be reported as unreachable. */
  readonly lostPeers: Set<NodeId>;
  /** The reason for each peer that refused the last message. */
  readonly refusals: Map<NodeId, string>;
}

/** The messages in flight from one member to another on one channel. */
interface Traffic {
  messages: number;
  bytes: number;
}

interface Link extends Readonly<Record<PeerChannel, Traffic>> {
  isCut: boolean;
}

/**
 * A network in memory, for tests and simulations. The caller controls time and delivery. Messages are really encoded,
 * so that members never share an object.
 */
export class MemoryNetwork {
  readonly #after: (delayMs: number, deliver: () => void) => void;
  readonly #stations = new Map<NodeId, Station>();
  readonly #links = new Directions<Link>(() => ({
    isCut: false,
    exchange: { messages: 0, bytes: 0 },
    snapshots: { messages: 0, bytes: 0 },
  }));
  /**
   * Decides the delivery of each message on a link that is not cut. By default, a message arrives once, without delay.
   */
  deliveryRule: DeliveryRule = () => [0];

  /** @param after runs `deliver` once, `delayMs` from now and never within the call; equal delays keep their order */
  constructor(after: (delayMs: number, deliver: () => void) => void) {
    this.#after = after;
  }

  transport(nodeId: NodeId, options: MemoryTransportOptions = {}): Transport {
    return new MemoryTransport(this, nodeId, options);
  }

  /** Drops all messages from one member to another, including those in flight. The other direction still works. */
  cut(from: NodeId, to: NodeId): void {
    this.#links.get(from, to).isCut = true;
  }

  /** Restores one cut link, or all links if it is called without arguments. */
  heal(...link: [] | [from: NodeId, to: NodeId]): void {
    for (const each of link.length === 0 ? this.#links : [this.#links.get(...link)]) each.isCut = false;
  }

  /** @throws Error if a running member already has this address */
  attach(station: Station): void {
    const { address } = station;
    if (this.#stations.has(address)) throw new Error(`Cannot listen for peers on '${address}': the address is in use.`);
    this.#stations.set(address, station);
  }

  detach(station: Station): void {
    const { address } = station;
    if (!this.#isAttached(station)) return;
    this.#stations.delete(address);
    for (const other of this.#stations.values()) {
      // A member behind a cut link does not notice that the process has ended.
      if (this.#links.get(address, other.address).isCut) continue;
      this.#report(other, () => other.handler.exited(address));
    }
  }

  /** Returns false if the sender can tell that the message is lost. A cut link swallows it, as a firewall does. */
  deliver(sender: Station, to: NodeId, message: PeerMessage): boolean {
    const { address: from, identity, protocolVersion } = sender;
    const receiver = this.#stations.get(to);
    const link = this.#links.get(from, to);
    if (!receiver || !isConnected(sender, to) || link.isCut) {
      this.#reportLoss(sender, to);
      return link.isCut;
    }

    const bytes = encodeBatch({ sender: identity, to, protocolVersion, messages: [message] });
    const channel = channelOf(message);
    const traffic = link[channel];
    const { maxMessages, maxBytes } = sender.queue[channel];
    const isFull = traffic.messages >= maxMessages || traffic.bytes + bytes.length > maxBytes;
    if (isFull && traffic.messages > 0) {
      this.#reportLoss(sender, to);
      return false;
    }

    for (const delayMs of this.deliveryRule(from, to, message)) {
      traffic.messages++;
      traffic.bytes += bytes.length;
      this.#after(delayMs, () => {
        traffic.messages--;
        traffic.bytes -= bytes.length;
        this.#arrive(sender, receiver, bytes);
      });
    }
    return true;
  }

  bytesUnderWay(from: NodeId, to: NodeId, channel?: PeerChannel): number {
    const link = this.#links.get(from, to);
    return channel ? link[channel].bytes : link.exchange.bytes + link.snapshots.bytes;
  }

  #arrive(sender: Station, receiver: Station, bytes: Uint8Array): void {
    const from = sender.address;
    const to = receiver.address;
    // A message is addressed to one process. If the receiver has restarted since, the new process never sees it.
    if (!this.#isAttached(receiver) || this.#links.get(from, to).isCut) {
      this.#reportLoss(sender, to);
      return;
    }
    const batch = decodeBatch(bytes);
    const problem = checkEnvelope(batch, receiver.identity, receiver.protocolVersion, null);
    if (problem !== null) {
      receiver.handler.refused(sender.identity.nodeId, problem);
      sender.refusals.set(to, problem);
      this.#report(sender, () => sender.handler.refused(to, problem));
      this.#reportLoss(sender, to);
      return;
    }
    sender.refusals.delete(to);
    const { nodeId, incarnation } = batch.sender;
    for (const message of batch.messages) {
      if (message.type !== 'introduction' && !isConnected(receiver, nodeId)) continue;
      receiver.handler.receive(nodeId, incarnation, message, from);
    }
  }

  #reportLoss(sender: Station, to: NodeId): void {
    if (sender.lostPeers.has(to)) return;
    sender.lostPeers.add(to);
    this.#report(sender, () => {
      sender.lostPeers.delete(to);
      sender.handler.unreachable(to);
    });
  }

  /** Calls a handler asynchronously, so that it is never called from within `send`. */
  #report(station: Station, report: () => void): void {
    this.#after(0, () => {
      if (this.#isAttached(station)) report();
    });
  }

  #isAttached(station: Station): boolean {
    return this.#stations.get(station.address) === station;
  }
}

function isConnected({ peers }: Station, to: NodeId): boolean {
  return peers === null || peers.has(to);
}

class MemoryTransport implements Transport {
  readonly #network: MemoryNetwork;
  readonly #address: NodeId;
  readonly #options: MemoryTransportOptions;
  #station: Station | null = null;
  #isClosed = false;

  constructor(network: MemoryNetwork, address: NodeId, options: MemoryTransportOptions) {
    this.#network = network;
    this.#address = address;
    this.#options = options;
  }

  async start(identity: PeerIdentity, handler: TransportHandler): Promise<void> {
    if (this.#station || this.#isClosed) throw new Error('A transport can be started only once.');
    const { protocolVersion = PROTOCOL_VERSION, limits = defaultLimits, peers } = this.#options;
    const station = {
      address: this.#address,
      identity,
      handler,
      protocolVersion,
      queue: limits.queue,
      peers: peers ? new Set(peers) : null,
      lostPeers: new Set<NodeId>(),
      refusals: new Map<NodeId, string>(),
    };
    this.#network.attach(station);
    this.#station = station;
  }

  /** The memory network ignores the address, because it finds members by name. */
  connect(peer: NodeId): void {
    this.#station?.peers?.add(peer);
  }

  disconnect(peer: NodeId): void {
    this.#station?.peers?.delete(peer);
  }

  send(to: NodeId, message: PeerMessage): boolean {
    return this.#station !== null && this.#network.deliver(this.#station, to, message);
  }

  queuedBytes(to: NodeId, channel?: PeerChannel): number {
    return this.#network.bytesUnderWay(this.#address, to, channel);
  }

  problemWith(peer: NodeId): ConnectionProblem | null {
    const message = this.#station?.refusals.get(peer);
    return message === undefined ? null : { kind: 'refused', message };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#station) this.#network.detach(this.#station);
    this.#station = null;
  }
}
