import type { NodeId } from '../raft/types.ts';
import { Directions } from './directions.ts';
import { checkEnvelope } from './envelope.ts';
import { defaultLimits, type Lane, laneOf, type TransportLimits } from './limits.ts';
import { decodeBatch, encodeBatch } from './peer-codec.ts';
import {
  type ConnectionProblem,
  type PeerIdentity,
  type PeerMessage,
  PROTOCOL_VERSION,
  type Transport,
  type TransportHandler,
} from './transport.ts';

/** What becomes of one message: the delays after which it arrives, in milliseconds; none when it is lost. */
export type Fate = (from: NodeId, to: NodeId, message: PeerMessage) => readonly number[];

export interface MemoryTransportOptions {
  /** What to speak instead of `PROTOCOL_VERSION`: lets a test be a member of another release. */
  readonly protocolVersion?: number;
  readonly limits?: Pick<TransportLimits, 'queue'>;
  /** Members to which this one is connected from the start; everybody if absent. */
  readonly peers?: readonly NodeId[];
}

interface Station {
  /** Where the network finds it: usually, not always, its name. */
  readonly address: NodeId;
  readonly identity: PeerIdentity;
  readonly handler: TransportHandler;
  readonly protocolVersion: number;
  readonly queue: TransportLimits['queue'];
  /** `null` if connected to everybody. */
  readonly peers: Set<NodeId> | null;
  /** Peers whose loss is about to be reported. */
  readonly lostPeers: Set<NodeId>;
  /** Why peers refused the last message. */
  readonly refusals: Map<NodeId, string>;
}

/** What is under way from one member to another on one lane. */
interface Traffic {
  messages: number;
  bytes: number;
}

interface Link extends Readonly<Record<Lane, Traffic>> {
  isCut: boolean;
}

/**
 * A network in memory, for tests and simulations. Time and fate are handed in; messages really are encoded, so that
 * nobody shares an object with a peer.
 */
export class MemoryNetwork {
  readonly #after: (delayMs: number, deliver: () => void) => void;
  readonly #stations = new Map<NodeId, Station>();
  readonly #links = new Directions<Link>(() => ({
    isCut: false,
    exchange: { messages: 0, bytes: 0 },
    snapshots: { messages: 0, bytes: 0 },
  }));
  /** Decides on each message that is not stopped by a cut: once and at once, unless this is replaced. */
  fate: Fate = () => [0];

  /** @param after runs `deliver` once, `delayMs` from now and never within the call; equal delays keep their order */
  constructor(after: (delayMs: number, deliver: () => void) => void) {
    this.#after = after;
  }

  transport(nodeId: NodeId, options: MemoryTransportOptions = {}): Transport {
    return new MemoryTransport(this, nodeId, options);
  }

  /** Loses everything from one member to another, what is under way too; the other direction still works. */
  cut(from: NodeId, to: NodeId): void {
    this.#links.get(from, to).isCut = true;
  }

  /** Ends one cut; every cut, when called with nothing. */
  heal(...link: [] | [from: NodeId, to: NodeId]): void {
    for (const each of link.length === 0 ? this.#links : [this.#links.get(...link)]) each.isCut = false;
  }

  /** @throws Error when a member of this name runs */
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
      // Where the link is cut, nobody notices the end of the process.
      if (this.#links.get(address, other.address).isCut) continue;
      this.#report(other, () => other.handler.exited(address));
    }
  }

  deliver(sender: Station, to: NodeId, message: PeerMessage): void {
    const { address: from, identity, protocolVersion } = sender;
    const receiver = this.#stations.get(to);
    const link = this.#links.get(from, to);
    if (!receiver || !isConnected(sender, to) || link.isCut) {
      this.#reportLoss(sender, to);
      return;
    }

    const bytes = encodeBatch({ sender: identity, to, protocolVersion, messages: [message] });
    const lane = laneOf(message);
    const traffic = link[lane];
    const { maxMessages, maxBytes } = sender.queue[lane];
    const isFull = traffic.messages >= maxMessages || traffic.bytes + bytes.length > maxBytes;
    if (isFull && traffic.messages > 0) {
      this.#reportLoss(sender, to);
      return;
    }

    for (const delayMs of this.fate(from, to, message)) {
      traffic.messages++;
      traffic.bytes += bytes.length;
      this.#after(delayMs, () => {
        traffic.messages--;
        traffic.bytes -= bytes.length;
        this.#arrive(sender, receiver, bytes);
      });
    }
  }

  bytesUnderWay(from: NodeId, to: NodeId, lane?: Lane): number {
    const link = this.#links.get(from, to);
    return lane ? link[lane].bytes : link.exchange.bytes + link.snapshots.bytes;
  }

  #arrive(sender: Station, receiver: Station, bytes: Uint8Array): void {
    const from = sender.address;
    const to = receiver.address;
    // A message is for the process that its connection led to: one that took its place never sees it.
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

  /** Later: whoever is sending must not be called back in the middle of it. */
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
    if (this.#station || this.#isClosed) throw new Error('A transport starts once.');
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

  /** Members find each other by name here. */
  connect(peer: NodeId): void {
    this.#station?.peers?.add(peer);
  }

  disconnect(peer: NodeId): void {
    this.#station?.peers?.delete(peer);
  }

  send(to: NodeId, message: PeerMessage): void {
    if (this.#station) this.#network.deliver(this.#station, to, message);
  }

  queuedBytes(to: NodeId, lane?: Lane): number {
    return this.#network.bytesUnderWay(this.#address, to, lane);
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
