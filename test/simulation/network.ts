import type { NodeId } from '../../src/consensus/raft/types.ts';
import type { PeerChannel } from '../../src/consensus/transport/channels.ts';
import { Directions } from '../../src/consensus/transport/directions.ts';
import { channelOf } from '../../src/consensus/transport/limits.ts';
import { MemoryNetwork } from '../../src/consensus/transport/memory-transport.ts';
import type {
  ConnectionProblem,
  PeerIdentity,
  PeerMessage,
  Transport,
  TransportHandler,
} from '../../src/consensus/transport/transport.ts';
import type { SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import type { SimulatedWorld } from './world.ts';

/** What happens to messages from one member to another. */
export interface LinkCondition {
  minDelayMs: number;
  maxDelayMs: number;
  /** This share of the messages silently disappears. */
  loss: number;
  /** This share of the messages takes ten times as long. */
  late: number;
  /** This share of the messages arrives twice, except those whose sender relies on at-most-once delivery. */
  duplicates: number;
  /** Each channel carries log entries and snapshots at this rate. Other messages wait behind them. */
  bytesPerSecond: number;
}

interface Link extends LinkCondition {
  lastArrivalMs: number;
  /** When all that was sent has left the queue of each channel. */
  readonly busyUntilMs: Record<PeerChannel, number>;
  /** Refused appends in the current second. */
  readonly refusals: { second: number; count: number; appends: number };
}

export interface NetworkSettings {
  /** Messages may overtake each other, as over several connections. */
  readonly reorders: boolean;
  readonly duplicatesEverything: boolean;
}

export const calmLink: Readonly<LinkCondition> = {
  minDelayMs: 0.2,
  maxDelayMs: 1.5,
  loss: 0,
  late: 0,
  duplicates: 0,
  bytesPerSecond: Number.POSITIVE_INFINITY,
};

type Listener = Pick<TransportHandler, 'exited' | 'unreachable'>;

/**
 * A member may refuse this many appends of a peer in a second. A few for each heartbeat are usual while logs are
 * compared.
 */
const maxRefusals = 100;

/** Messages that are no part of the consensus: their sender relies on the transport's at-most-once. */
const atMostOnce: ReadonlySet<PeerMessage['type']> = new Set(['forward-commands', 'forward-rejected']);

/** The production's network in memory, under conditions that are set for each link and each direction. */
export class SimulatedNetwork {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #settings: NetworkSettings;
  readonly #network: MemoryNetwork;
  readonly #links = new Directions<Link>(() => ({
    ...calmLink,
    lastArrivalMs: 0,
    busyUntilMs: { exchange: 0, snapshots: 0 },
    refusals: { second: 0, count: 0, appends: 0 },
  }));
  /** Called to report that connections broke or that a peer's process has ended. */
  readonly #listeners = new Map<NodeId, Listener>();
  /** Transports of the processes that run. */
  readonly #open = new Map<NodeId, Transport>();
  #stranger: Transport | null = null;
  /** How long a snapshot takes, beside the delays of its link; a window of eight chunks is under way at a time. */
  snapshotMs = 0;
  /** Chunks that the receiver of the last snapshot transfer has acknowledged. */
  acknowledgedChunks = 0;
  readonly counts = { sent: 0, lost: 0, repeated: 0, late: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, settings: NetworkSettings) {
    this.#world = world;
    this.#random = random;
    this.#settings = settings;
    this.#network = new MemoryNetwork((delayMs, deliver) => void world.after(delayMs, deliver));
    this.#network.deliveryRule = (from, to, message) => this.#delaysOf(from, to, message);
  }

  link(from: NodeId, to: NodeId): LinkCondition {
    return this.#links.get(from, to);
  }

  calm(from: NodeId, to: NodeId): void {
    Object.assign(this.link(from, to), calmLink);
    this.#network.heal(from, to);
  }

  /** Messages are lost from now on. Either end may wrongly conclude that the other's process has ended. */
  cut(from: NodeId, to: NodeId): void {
    this.#network.cut(from, to);
    this.breakConnection(from, to);
  }

  /** Either end may receive a wrong report that the other's process has ended, now or later. */
  breakConnection(one: NodeId, other: NodeId): void {
    for (const [end, peer] of [
      [one, other],
      [other, one],
    ] as const) {
      if (this.#random.chance(0.5)) continue;
      this.#world.after(this.#random.around(2), () => this.#listeners.get(end)?.exited(peer));
    }
  }

  /** A real connection loses a message only by breaking, which both ends notice sooner or later. */
  #reportBroken(from: NodeId, to: NodeId): void {
    this.#world.after(this.#random.around(100), () => {
      this.#listeners.get(from)?.unreachable(to);
      this.#listeners.get(to)?.unreachable(from);
    });
  }

  heal(from: NodeId, to: NodeId): void {
    this.#network.heal(from, to);
  }

  /** A message that the member `from` never wrote reaches `to` on its connection. */
  forge(from: NodeId, to: NodeId, message: PeerMessage): void {
    this.#open.get(from)?.send(to, message);
  }

  /** Whether a message that is sent now arrives once, and before its receiver can have been restarted. */
  isPrompt(from: NodeId, to: NodeId): boolean {
    const { maxDelayMs, late, duplicates, lastArrivalMs } = this.#links.get(from, to);
    return lastArrivalMs <= this.#world.nowMs && maxDelayMs <= 2 && late === 0 && duplicates === 0;
  }

  /** A process that is not a member sends this message under its own name. */
  sendAsStranger(to: NodeId, message: PeerMessage): void {
    if (!this.#stranger) {
      const nothing = () => {};
      this.#stranger = this.#network.transport('stranger');
      const identity = { clusterId: 'simulated', nodeId: 'stranger', incarnation: 'stranger' };
      const handler = { receive: nothing, connected: nothing, unreachable: nothing, exited: nothing, refused: nothing };
      void this.#stranger.start(identity, handler);
    }
    this.#stranger.send(to, message);
  }

  #delaysOf(from: NodeId, to: NodeId, message: PeerMessage): readonly number[] {
    const link = this.#links.get(from, to);
    this.counts.sent++;
    if (message.type === 'append-response' && !message.accepted) this.#refused(from, to, link);
    if (message.type === 'append-request') this.#thisSecond(this.#links.get(to, from)).appends++;
    if (link.loss > 0 && this.#random.chance(link.loss)) {
      this.counts.lost++;
      if (atMostOnce.has(message.type)) this.#reportBroken(from, to);
      return [];
    }
    if (message.type === 'snapshot-ack') this.acknowledgedChunks = message.nextChunkIndex;
    const chunkMs = message.type === 'snapshot-chunk' ? this.snapshotMs / Math.ceil(message.chunkCount / 8) : 0;
    const first = this.#arrivalDelayMs(link) + chunkMs + this.#queueMs(link, message);
    const repeats = link.duplicates > 0 && this.#random.chance(link.duplicates);
    if (!repeats || (atMostOnce.has(message.type) && !this.#settings.duplicatesEverything)) return [first];
    this.counts.repeated++;
    return [first, this.#arrivalDelayMs(link) + this.#random.around(100)];
  }

  #queueMs({ busyUntilMs, bytesPerSecond }: Link, message: PeerMessage): number {
    const channel = channelOf(message);
    const { nowMs } = this.#world;
    busyUntilMs[channel] = Math.max(busyUntilMs[channel], nowMs) + (1_000 * payloadBytesOf(message)) / bytesPerSecond;
    return busyUntilMs[channel] - nowMs;
  }

  #thisSecond({ refusals }: Link): Link['refusals'] {
    const second = Math.floor(this.#world.nowMs / 1_000);
    return refusals.second === second ? refusals : Object.assign(refusals, { second, count: 0, appends: 0 });
  }

  /** A refusal must not lead to the next append without a pause. Appends that waited on a slow link can all be refused at once. */
  #refused(from: NodeId, to: NodeId, link: Link): void {
    const refusals = this.#thisSecond(link);
    if (++refusals.count > maxRefusals && refusals.appends > maxRefusals) {
      this.#world.violate('endless-exchange', `${from} refused ${refusals.count} appends of ${to} within a second`);
    }
  }

  #arrivalDelayMs(link: Link): number {
    let delayMs = this.#random.between(link.minDelayMs, link.maxDelayMs);
    if (link.late > 0 && this.#random.chance(link.late)) {
      delayMs *= 10;
      this.counts.late++;
    }
    // Chunks that overtake each other are sent again, so a snapshot would take several times `snapshotMs`.
    if (this.#settings.reorders && this.snapshotMs === 0) return delayMs;
    link.lastArrivalMs = Math.max(this.#world.nowMs + delayMs, link.lastArrivalMs);
    return link.lastArrivalMs - this.#world.nowMs;
  }

  /** @param sent sees each message before it leaves */
  /** @param peers to which it is connected from the start; everybody if absent */
  transport(
    nodeId: NodeId,
    process: SimulatedProcess,
    sent: (to: NodeId, message: PeerMessage) => void,
    peers?: readonly NodeId[],
  ): Transport {
    const transport = this.#network.transport(nodeId, peers ? { peers } : {});
    this.#open.set(nodeId, transport);
    return new ProcessTransport(this.#world, transport, nodeId, process, sent, (listener) => {
      this.#listeners.set(nodeId, listener);
    });
  }

  /** The process of this member is gone, and its connections with it. */
  leave(nodeId: NodeId): void {
    void this.#open.get(nodeId)?.close();
    this.#open.delete(nodeId);
    this.#listeners.delete(nodeId);
  }
}

/** A transport that belongs to a process: it falls silent with it, and what arrives waits while it is paused. */
class ProcessTransport implements Transport {
  readonly #world: SimulatedWorld;
  readonly #inner: Transport;
  readonly #nodeId: NodeId;
  readonly #process: SimulatedProcess;
  readonly #sent: (to: NodeId, message: PeerMessage) => void;
  readonly #listen: (listener: Listener) => void;

  constructor(
    world: SimulatedWorld,
    inner: Transport,
    nodeId: NodeId,
    process: SimulatedProcess,
    sent: (to: NodeId, message: PeerMessage) => void,
    listen: (listener: Listener) => void,
  ) {
    this.#world = world;
    this.#inner = inner;
    this.#nodeId = nodeId;
    this.#process = process;
    this.#sent = sent;
    this.#listen = listen;
  }

  start(identity: PeerIdentity, handler: TransportHandler): Promise<void> {
    const process = this.#process;
    const exited = (peer: NodeId) => process.run(() => handler.exited(peer));
    const unreachable = (peer: NodeId) => process.run(() => handler.unreachable(peer));
    this.#listen({ exited, unreachable });
    return this.#inner.start(identity, {
      receive: (from, incarnation, message, machine) =>
        process.run(() => {
          this.#world.traceOften(digestOf(message), () => `${this.#nodeId} <- ${from} ${describe(message)}`);
          handler.receive(from, incarnation, message, machine);
        }),
      connected: (peer) => process.run(() => handler.connected(peer)),
      unreachable,
      exited,
      refused: (peer, reason) => process.run(() => handler.refused(peer, reason)),
    });
  }

  connect(peer: NodeId, address: string): void {
    this.#inner.connect(peer, address);
  }

  disconnect(peer: NodeId): void {
    this.#inner.disconnect(peer);
  }

  send(to: NodeId, message: PeerMessage): boolean {
    if (!this.#process.act()) return false;
    this.#sent(to, message);
    return this.#inner.send(to, message);
  }

  queuedBytes(to: NodeId, channel?: PeerChannel): number {
    return this.#inner.queuedBytes(to, channel);
  }

  problemWith(peer: NodeId): ConnectionProblem | null {
    return this.#inner.problemWith(peer);
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}

function payloadBytesOf(message: PeerMessage): number {
  if (message.type === 'snapshot-chunk') return message.data.length;
  return message.type === 'append-request' ? message.entries.reduce((sum, { data }) => sum + data.length, 0) : 0;
}

/** A number that tells most messages apart. */
export function digestOf(message: PeerMessage): number {
  const term = 'term' in message ? message.term : 0;
  const index = 'index' in message ? (message.index ?? 0) : 'commitIndex' in message ? message.commitIndex : 0;
  return (term << 20) ^ (index << 8) ^ message.type.length;
}

/** One message in a line of the trace. */
export function describe(message: PeerMessage): string {
  switch (message.type) {
    case 'append-request': {
      const { prevLogIndex, prevLogTerm, commitIndex, entries, term } = message;
      const last = entries.at(-1);
      return `append term ${term} after ${prevLogIndex}/${prevLogTerm} ${last ? `to ${last.index}/${last.term}` : 'empty'}, committed ${commitIndex}`;
    }
    case 'append-response':
      return `append-response term ${message.term} ${message.accepted ? 'accepted' : `refused, hint ${message.hintIndex}/${message.hintTerm}`} ${message.index}`;
    case 'vote-request':
    case 'pre-vote-request':
      return `${message.type} term ${message.term} log ${message.lastLogIndex}/${message.lastLogTerm}${message.transfer ? ' by transfer' : ''}`;
    case 'vote-response':
    case 'pre-vote-response':
      return `${message.type} term ${message.term} ${message.granted ? 'granted' : 'refused'}${message.vouches ? ', vouches' : ''}`;
    case 'heartbeat-request':
      return `heartbeat term ${message.term} committed ${message.commitIndex} round ${message.readRound}`;
    case 'heartbeat-response':
      return `heartbeat-response term ${message.term} round ${message.readRound}`;
    case 'read-index-request':
      return `read-index ${message.context}`;
    case 'read-index-response':
      return `read-index-response ${message.context} ${message.index}`;
    case 'forward-commands':
      return `forward ${message.commands.map(({ requestId }) => requestId).join(' ')}`;
    case 'forward-rejected':
      return `forward-rejected ${message.error?.code ?? 'not leader'} ${message.requestIds.join(' ')}`;
    case 'snapshot-chunk':
      return `snapshot-chunk ${message.chunkIndex + 1}/${message.chunkCount} of ${message.snapshot.index}/${message.snapshot.term}`;
    case 'snapshot-ack':
      return `snapshot-ack ${message.nextChunkIndex} of ${message.snapshotIndex}${message.rejected ? ' rejected' : ''}`;
    case 'member-report':
      return `report ${message.role} applied ${message.appliedIndex}`;
    case 'different-history':
      return `different-history term ${message.term} applied ${message.appliedIndex}`;
    case 'history-request':
    case 'history-page':
    case 'confirm-checks':
    case 'checks-confirmed':
      return message.type;
    case 'introduction':
      return `introduction ${message.founded ? 'founded' : 'not founded'} ${message.founders.map(({ id, incarnation }) => `${id}=${incarnation.slice(0, 4)}`).join(' ')}`;
    case 'operator-request':
      return `operator-request ${message.remove ? `remove ${message.remove}` : `lead ${message.lead}`}`;
    case 'timeout-now':
      return `timeout-now term ${message.term}`;
  }
}
