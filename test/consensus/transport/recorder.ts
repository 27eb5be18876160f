import type { PeerMessage, TransportHandler } from '../../../src/consensus/transport/transport.ts';

interface Received {
  readonly from: string;
  readonly incarnation: string;
  readonly message: PeerMessage;
}

/** A handler that remembers what it was told. */
export class Recorder implements TransportHandler {
  readonly received: Received[] = [];
  readonly machines = new Set<string>();
  readonly unreachablePeers: string[] = [];
  readonly exitedPeers: string[] = [];
  readonly refusals: { readonly peer: string; readonly reason: string }[] = [];

  receive(from: string, incarnation: string, message: PeerMessage, machine: string): void {
    this.machines.add(machine);
    this.received.push({ from, incarnation, message });
  }

  connected(): void {}

  unreachable(peer: string): void {
    this.unreachablePeers.push(peer);
  }

  exited(peer: string): void {
    this.exitedPeers.push(peer);
  }

  refused(peer: string, reason: string): void {
    this.refusals.push({ peer, reason });
  }

  get messages(): PeerMessage[] {
    return this.received.map(({ message }) => message);
  }

  /** The numbers of the numbered messages that came, in the order in which they did. */
  numbers(channel: 'exchange' | 'snapshots' = 'exchange'): number[] {
    return this.messages.flatMap((message) => {
      if (channel === 'exchange') return message.type === 'read-index-request' ? [message.context] : [];
      return message.type === 'snapshot-chunk' ? [message.chunkIndex] : [];
    });
  }

  forget(): void {
    this.received.length = 0;
    this.machines.clear();
    this.unreachablePeers.length = 0;
    this.exitedPeers.length = 0;
    this.refusals.length = 0;
  }
}

/** A small message of the first channel. */
export function numbered(number: number): PeerMessage {
  return { type: 'read-index-request', from: 'a', to: 'b', term: 1, context: number };
}

/** A message of the snapshot channel, of the given size. */
export function chunk(number: number, sizeBytes = 100): PeerMessage {
  return {
    type: 'snapshot-chunk',
    term: 1,
    snapshot: {
      index: 1,
      term: 1,
      membership: { voters: [], votersOutgoing: [], learners: [], learnersNext: [], joined: [] },
    },
    chunkCount: 1_000,
    sizeBytes: 1_000 * sizeBytes,
    checksum: 1,
    chunkIndex: number,
    chunkChecksum: 1,
    data: Buffer.alloc(sizeBytes, number),
  };
}

/** A message of the first channel, of the given size. */
export function command(sizeBytes: number): PeerMessage {
  return {
    type: 'forward-commands',
    appliedIndex: 0,
    commands: [{ requestId: 'r', command: Buffer.alloc(sizeBytes, 1) }],
  };
}

export const upTo = (count: number, first = 0) => Array.from({ length: count }, (_, index) => first + index);
