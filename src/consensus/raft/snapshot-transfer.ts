import { invariant } from './assert.ts';
import type { SnapshotMeta } from './types.ts';

/*
 * The sender and the receiver of a chunked snapshot transfer. Both are state machines without I/O: the node reads,
 * sends and stores the chunks. Chunks and acknowledgements may be lost, repeated or late, and either side may restart
 * or switch to another snapshot.
 */

/** Identifies the bytes of a snapshot. Two members can produce different bytes for the same index. */
export interface SnapshotIdentity {
  readonly index: number;
  readonly term: number;
  /** The checksum of the whole snapshot. */
  readonly checksum: number;
}

export interface SnapshotSenderOptions {
  readonly identity: SnapshotIdentity;
  /** The number of chunks in the snapshot, at least 1. */
  readonly chunkCount: number;
  /** How many chunks may be sent and not acknowledged. At least 1. */
  readonly windowChunks: number;
  /** After this many ticks without progress, sending starts again at the acknowledged position. */
  readonly stallTicks: number;
  /** The transfer fails after this many stalls in a row without progress. */
  readonly maxStalls: number;
}

/** The receiver's report of its position in the transfer. It has the shape of the transport's `SnapshotAck`. */
export interface ChunkAck {
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly checksum: number;
  /** The index of the chunk that caused this acknowledgement. */
  readonly chunkIndex: number;
  /** The next chunk that the receiver needs; `chunkCount` when it has all. */
  readonly nextChunkIndex: number;
  readonly rejected: boolean;
}

/**
 * The sending side of a snapshot transfer.
 *
 * Invariants: `ackedChunks <= next chunk to send <= ackedChunks + windowChunks`, and neither position exceeds
 * `chunkCount`; the outcomes `done` and `failed` are final.
 */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  #outcome: 'sending' | 'done' | 'failed' = 'sending';
  #ackedChunks = 0;
  #nextChunk = 0;
  #ticksWithoutProgress = 0;
  #stalls = 0;
  /**
   * The chunk to which the sender last rewound because of a gap. The receiver reports the gap again for each later
   * chunk, and those reports are ignored.
   */
  #wentBackTo: number | null = null;

  constructor(options: SnapshotSenderOptions) {
    invariant(options.chunkCount >= 1 && options.windowChunks >= 1, 'a snapshot transfer needs a chunk and a window');
    this.#options = options;
  }

  get outcome(): 'sending' | 'done' | 'failed' {
    return this.#outcome;
  }

  get ackedChunks(): number {
    return this.#ackedChunks;
  }

  /** Returns the index of the next chunk to send; `null` if the window is full or the transfer has ended. */
  takeNextChunk(): number | null {
    const { chunkCount, windowChunks } = this.#options;
    const isOpen = this.#nextChunk < chunkCount && this.#nextChunk < this.#ackedChunks + windowChunks;
    return this.#outcome === 'sending' && isOpen ? this.#nextChunk++ : null;
  }

  /** Acknowledgements of another snapshot, or for chunks that do not exist, are ignored. */
  onAck(ack: ChunkAck): void {
    const { identity, chunkCount } = this.#options;
    const isMine =
      ack.snapshotIndex === identity.index && ack.snapshotTerm === identity.term && ack.checksum === identity.checksum;
    const position = ack.nextChunkIndex;
    if (this.#outcome !== 'sending' || !isMine) return;
    if (!Number.isSafeInteger(position) || position < 0 || position > chunkCount) return;
    if (ack.rejected) {
      this.#outcome = 'failed';
    } else if (position > this.#ackedChunks) {
      this.#progressTo(position);
    } else if (position < this.#ackedChunks || ack.chunkIndex >= position) {
      // The remaining case is a duplicate chunk. Rewinding for a duplicate would send all further chunks twice.
      this.#complaint(position);
    }
  }

  /** Advances to `position`. The sender skips ahead if the receiver has kept chunks from an earlier attempt. */
  #progressTo(position: number): void {
    this.#ackedChunks = position;
    this.#nextChunk = Math.max(this.#nextChunk, position);
    this.#ticksWithoutProgress = 0;
    this.#stalls = 0;
    this.#wentBackTo = null;
    if (position === this.#options.chunkCount) this.#outcome = 'done';
  }

  /** Rewinds to `position`, because the receiver lacks that chunk or has lost chunks that it acknowledged. */
  #complaint(position: number): void {
    if (this.#wentBackTo === position) return;
    this.#wentBackTo = position;
    this.#ackedChunks = position;
    this.#nextChunk = position;
  }

  tick(): void {
    if (this.#outcome !== 'sending' || this.#nextChunk === this.#ackedChunks) return;
    this.#ticksWithoutProgress++;
    if (this.#ticksWithoutProgress < this.#options.stallTicks) return;
    this.#ticksWithoutProgress = 0;
    this.#stalls++;
    this.#nextChunk = this.#ackedChunks;
    this.#wentBackTo = null;
    if (this.#stalls >= this.#options.maxStalls) this.#outcome = 'failed';
  }
}

/** A chunk as it arrives; has the shape of the transport's `SnapshotChunk`. */
export interface ArrivingChunk {
  /** The term of the leader that sends the chunk. */
  readonly term: number;
  readonly snapshot: SnapshotMeta;
  readonly chunkCount: number;
  readonly sizeBytes: number;
  readonly checksum: number;
  readonly chunkIndex: number;
  readonly chunkChecksum: number;
  readonly data: Uint8Array;
}

/**
 * Tells the node what to do with a received chunk:
 *
 * - `append`: stage the chunk (in a new staging file if `startsOver`), then acknowledge `nextChunkIndex`. If
 *   `completes` is true, the whole snapshot is verified and can be installed
 * - `acknowledge`: only acknowledge `nextChunkIndex`, because the chunk is repeated, out of order or damaged
 * - `refuse`: respond with `rejected`, and keep nothing of this snapshot
 */
export type ChunkVerdict =
  | {
      readonly action: 'append';
      readonly startsOver: boolean;
      readonly completes: boolean;
      readonly nextChunkIndex: number;
    }
  | { readonly action: 'acknowledge'; readonly nextChunkIndex: number }
  | { readonly action: 'refuse'; readonly reason: 'old' | 'damaged' };

/** A checksum of `data` that continues `previous`. */
export type Checksum = (data: Uint8Array, previous?: number) => number;

interface Transfer {
  readonly term: number;
  readonly identity: SnapshotIdentity;
  readonly chunkCount: number;
  readonly sizeBytes: number;
  readonly receivedChunks: number;
  readonly receivedBytes: number;
  readonly receivedChecksum: number;
}

/**
 * The receiving side of a snapshot transfer. It keeps its position across interruptions, so that a transfer can resume.
 *
 * Invariants: chunks are accepted in order, each once; a chunk is accepted only if its checksum is correct; the last
 * chunk is accepted only if the length and checksum of the whole snapshot are correct.
 */
export class SnapshotReceiver {
  readonly #checksum: Checksum;
  #transfer: Transfer | null = null;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  /** Decides what to do with a chunk. A snapshot that is not newer than this member's `commitIndex` is refused. */
  receive(chunk: ArrivingChunk, commitIndex: number): ChunkVerdict {
    const current = this.#unfinishedOrInstalled(commitIndex);
    const isSame = current !== null && isSameSnapshot(current, chunk);
    // The last acknowledgement may have been lost after the snapshot was installed, so this precedes the age check.
    if (isSame && chunk.chunkIndex < current.receivedChunks) return acknowledge(current.receivedChunks);
    if (chunk.snapshot.index <= commitIndex) return { action: 'refuse', reason: 'old' };
    if (current !== null && !isSame && chunk.term < current.term) return { action: 'refuse', reason: 'old' };
    if (!isSensible(chunk)) return { action: 'refuse', reason: 'damaged' };
    const transfer = isSame ? current : begun(chunk);
    if (chunk.chunkIndex !== transfer.receivedChunks) return acknowledge(transfer.receivedChunks);
    if (this.#checksum(chunk.data) !== chunk.chunkChecksum) return acknowledge(transfer.receivedChunks);
    return this.#take(chunk, transfer);
  }

  #take(chunk: ArrivingChunk, transfer: Transfer): ChunkVerdict {
    const startsOver = transfer.receivedChunks === 0;
    const next = {
      ...transfer,
      receivedChunks: transfer.receivedChunks + 1,
      receivedBytes: transfer.receivedBytes + chunk.data.length,
      receivedChecksum: startsOver ? this.#checksum(chunk.data) : this.#checksum(chunk.data, transfer.receivedChecksum),
    };
    const completes = next.receivedChunks === next.chunkCount;
    if (completes && (next.receivedBytes !== next.sizeBytes || next.receivedChecksum !== next.identity.checksum)) {
      this.reset();
      return { action: 'refuse', reason: 'damaged' };
    }
    this.#transfer = next;
    return { action: 'append', startsOver, completes, nextChunkIndex: next.receivedChunks };
  }

  /**
   * Returns the current transfer, but first forgets a complete transfer that the core did not install. Its chunks were
   * discarded, so it must start again. Otherwise the sender would be told forever that the transfer is complete.
   */
  #unfinishedOrInstalled(commitIndex: number): Transfer | null {
    if (this.#transfer === null) return null;
    const { receivedChunks, chunkCount, identity } = this.#transfer;
    if (receivedChunks === chunkCount && identity.index > commitIndex) this.reset();
    return this.#transfer;
  }

  /** Forgets the received chunks, for example because they could not be staged. */
  reset(): void {
    this.#transfer = null;
  }
}

function acknowledge(nextChunkIndex: number): ChunkVerdict {
  return { action: 'acknowledge', nextChunkIndex };
}

function isSameSnapshot(transfer: Transfer, chunk: ArrivingChunk): boolean {
  return (
    transfer.identity.index === chunk.snapshot.index &&
    transfer.identity.term === chunk.snapshot.term &&
    transfer.identity.checksum === chunk.checksum &&
    transfer.chunkCount === chunk.chunkCount &&
    transfer.sizeBytes === chunk.sizeBytes
  );
}

function isSensible(chunk: ArrivingChunk): boolean {
  const { chunkIndex, chunkCount, sizeBytes } = chunk;
  const areIntegers = [chunkIndex, chunkCount, sizeBytes].every((value) => Number.isSafeInteger(value) && value >= 0);
  return areIntegers && chunkIndex < chunkCount;
}

function begun(chunk: ArrivingChunk): Transfer {
  const { term, snapshot, checksum, chunkCount, sizeBytes } = chunk;
  const identity = { index: snapshot.index, term: snapshot.term, checksum };
  return { term, identity, chunkCount, sizeBytes, receivedChunks: 0, receivedBytes: 0, receivedChecksum: 0 };
}
